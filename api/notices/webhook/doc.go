// Package webhook posts notices to chats, in the forms that Slack, Mattermost and Discord document.
//
// A [Receiver] has no queue. Whenever it may send, it looks at the present notices and takes those that it has not had.
// So it holds up nothing, and never sends what has become untrue. Its address is a secret: no error names it.
package webhook
