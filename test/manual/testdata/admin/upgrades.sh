# shellcheck shell=bash
# The commands around an upgrade. test/release upgrades hosts by hand, and test/systemd with setup.
# Without encryption, doctor says the same whether or not this machine's kernel has WireGuard.
settings <<<'{"network_encryption": "off"}'
cluster
