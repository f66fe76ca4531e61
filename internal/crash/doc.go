// Package crash names the moments at which a machine may die in the middle of an operation: before
// and after each change that is durable or visible to others.
//
// Packages agent, api, consensus, image and node call [Point.At] of the Point in their Config at
// each such moment. In production the Point is nil, and At does nothing. Tests set one that kills
// the node, at one step after another, and check that nothing is left over.
//
// The package knows nothing of the operations themselves, and imports only the standard library.
package crash
