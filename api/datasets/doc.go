// Package datasets serves the routes that create, list, read and remove datasets.
//
// One host receives a new version: from the client, or from the host of a container or volume. Package node/datasets makes the
// further copies.
package datasets
