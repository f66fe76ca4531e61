// Package services plays the death of a host under a compose project with Traefik and Redis, the recoveries of a PostgreSQL
// database, and backups with restic. Its tests have the build tag services: see "make test-services".
package services
