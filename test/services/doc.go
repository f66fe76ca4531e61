// Package services plays the death of a host under a compose project with Traefik and Redis. Its test has the build tag
// services: see "make test-services".
package services
