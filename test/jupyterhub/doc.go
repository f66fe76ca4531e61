// Package jupyterhub types the page "JupyterHub for a class", with the real hub. Its test has the build tag jupyterhub:
// see "make test-jupyterhub".
package jupyterhub
