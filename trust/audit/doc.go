// Package audit keeps a bounded log on this machine of who did what, from where, and with what
// result.
//
// Package agent opens the log. Packages agent and api append an entry for each request
// that has to be recorded, and api also reads the log for administrators. Package audit only stores
// entries: it does not know who may do what, and imports no other package of this module.
//
// An entry is a line of JSON at the end of the newest file in the log's directory. The files are
// numbered. A file is never written again once the next one exists, and the oldest file is removed
// when there are too many. Readers get the lines as bytes, so that fields which a newer version has
// added are passed on. An entry survives the end of the process that wrote it, but may be lost if
// the machine loses power within the next few seconds.
package audit
