defaults:
  - optimizer: adam
  - _self_

width: 32
steps: 300

hydra:
  run:
    # Each member has its own files, so all can use one path, which "jobs fetch" then finds.
    dir: out
