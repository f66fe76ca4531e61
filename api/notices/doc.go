// Package notices brings the notices of package notice to people: it serves them to clients, remembers which ones a
// user's terminals have shown, and on the leader feeds the webhooks.
package notices
