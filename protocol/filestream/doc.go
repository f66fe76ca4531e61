// Package filestream is the format in which clients and hosts list and send the files of a dataset.
//
// A list is the line "ddocker files 1", entries in the order of [Compare], and the byte 'e'. An entry is its [Kind] and its path.
// A link adds its target. A file adds its size, its offset and its hash. Numbers are unsigned varints, and a text follows its
// length. A '.' between entries means nothing, and keeps a connection busy.
//
// A timed list begins with "ddocker files 2", and each entry has its [Entry.Modified] after its path. A manifest in that format may
// have records before its entries: the byte 'r' and a text each. Only timed lists are written: the others are stored manifests.
//
// A stream is a list that has the content of each file, from the offset on, before the hash.
package filestream
