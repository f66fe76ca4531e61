
# What the lab changes in the page's configuration. It has no GitHub, and its images mount their programs.
import os
import shutil

c.JupyterHub.authenticator_class = "dummy"
c.Authenticator.allow_all = True
if not shutil.which("jupyterhub-idle-culler"):
    c.JupyterHub.services = c.JupyterHub.load_roles = []
s.volumes = {os.environ["TOOLS"]: {"bind": os.environ["TOOLS"], "mode": "ro"}}
