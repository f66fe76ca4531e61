package batch

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"

	"ddocker/protocol"
)

// The files of a member are fetched into the directory MEMBER, and its record and log are MEMBER.json and MEMBER.log beside
// that. So no fetched file can have their names. A user's own files can, and are told apart by their content.

// maxRecord is more than the size of any record, in bytes. A command can be as long as a create.
const maxRecord = 32 << 20

// Record is the content of MEMBER.json. Files of earlier releases must encode to the same bytes, or they pass for edited ones.
type Record struct {
	protocol.Record
	// LogSHA256 is empty without a log. Checksum covers all other fields, and shows that a user has not edited the file.
	LogSHA256 string `json:",omitempty"`
	Checksum  string
}

func (r Record) encode() []byte {
	r.Checksum = ""
	text, _ := json.Marshal(r) // cannot fail: its times were read from JSON
	r.Checksum = fmt.Sprintf("%.8x", sha256.Sum256(text))
	text, _ = json.MarshalIndent(r, "", "  ")
	return append(text, '\n')
}

// Save writes the record, and the log that copyLog writes, into dir. It returns their name without the extension: the member's,
// unless other files have that. If copyLog fails, the record is still written, and an earlier log stays.
func (r Record) Save(dir *os.Root, copyLog func(io.Writer) error) (stem string, err error) {
	for n := 1; ; n++ {
		if stem = r.Name; n > 1 {
			stem = fmt.Sprintf("%s~%d", r.Name, n) // no member has such a name
		}
		if earlier, isOwn := readRecord(dir, stem, r.Name); isOwn {
			r.LogSHA256 = earlier.LogSHA256
			break
		}
	}
	hash := sha256.New()
	failed := replace(dir, stem+".log", func(temporary string) error {
		return writeFile(dir, temporary, 0o666, func(file *os.File) error { return copyLog(io.MultiWriter(file, hash)) })
	})
	if failed == nil {
		r.LogSHA256 = fmt.Sprintf("%x", hash.Sum(nil))
	}
	return stem, errors.Join(failed, replace(dir, stem+".json", func(temporary string) error {
		return writeFile(dir, temporary, 0o666, func(file *os.File) error {
			_, err := file.Write(r.encode())
			return err
		})
	}))
}

// readRecord returns the record under a stem. IsOwn says that each of the two files is missing, or is as Save wrote it for the member.
func readRecord(dir *os.Root, stem, member string) (r Record, isOwn bool) {
	isOwn = isMissingOr(dir, stem+".json", func(file io.Reader) bool {
		text, err := io.ReadAll(io.LimitReader(file, maxRecord))
		return err == nil && json.Unmarshal(text, &r) == nil && r.Name == member && bytes.Equal(text, r.encode())
	}) && isMissingOr(dir, stem+".log", func(file io.Reader) bool {
		hash := sha256.New()
		_, err := io.Copy(hash, file)
		return err == nil && r.LogSHA256 == fmt.Sprintf("%x", hash.Sum(nil))
	})
	return r, isOwn
}

// isMissingOr reports whether nothing has the name, or a regular file whose content passes the check.
func isMissingOr(dir *os.Root, name string, check func(io.Reader) bool) bool {
	if info, err := dir.Lstat(name); err != nil || !info.Mode().IsRegular() {
		return err != nil // after another error than a missing file, the write fails, too
	}
	file, err := dir.Open(name)
	if err != nil {
		return false
	}
	defer file.Close()
	return check(file)
}
