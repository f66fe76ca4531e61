// Package archive keeps the ended members of jobs as directories, so that an engine has only live work.
//
// An [Archive] lies between the agent and its engine, and answers Docker's API for the members. To all other code, a member
// remains a stopped container with the same ID. A request that needs an engine goes to a stand-in: a hidden container with
// links to the member's files, which exists only for that request. A member cannot start: its runner recreates it.
//
// The package does not decide which containers are archived, and knows nothing of the ledger.
package archive
