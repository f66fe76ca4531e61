package accounts

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"os/user"
	"sync"
	"time"

	"ddocker/internal/durable"
)

const (
	// Timeout bounds the wait for a lookup. The lookup goes on, and its result is remembered.
	Timeout = 3 * time.Second
	// maxLookups limits how many lookups are under way. One that hangs holds a thread.
	maxLookups = 64
	// maxAccounts limits how many accounts are remembered.
	maxAccounts = 1 << 14
)

// ErrUnknown means that the machine has no such user or group, and that none is remembered.
var ErrUnknown = errors.New("no such account")

// Account is a user of this machine.
type Account struct {
	Name string `json:"name"`
	UID  string `json:"uid"`
	GID  string `json:"gid"`
	Home string `json:"home"`
	// Remembered says that the machine does not confirm it now.
	Remembered bool `json:"-"`
}

// Directory has the lookups of package user, or replacements for them.
type Directory struct {
	ByID, ByName func(string) (*user.User, error)
	Group        func(string) (*user.Group, error)
	Groups       func(*user.User) ([]string, error)
	// Etc has the machine's own accounts. Without it, an [Inquiry] is never certain.
	Etc fs.FS
}

// System returns this machine's directory.
func System() *Directory {
	return &Directory{user.LookupId, user.Lookup, user.LookupGroup, (*user.User).GroupIds, os.DirFS("/etc")}
}

// memory is the content of the file.
type memory struct {
	Accounts map[string]Account `json:"accounts"` // by name
	Names    map[string]string  `json:"names"`    // by UID; several names may have one UID
	Groups   map[string]string  `json:"groups"`   // GIDs by name
}

// Book looks up accounts. It is safe for concurrent use.
type Book struct {
	path      string
	directory *Directory
	log       *slog.Logger
	saving    chan struct{} // held while the file is written

	mu      sync.Mutex // guards what follows
	known   memory
	unsaved bool
	asking  map[string]*lookup
}

// lookup is a question to the directory. Account and err are set when done is closed.
type lookup struct {
	until   time.Time
	done    chan struct{}
	account Account
	err     error
}

// Open returns a book that keeps its memory in the file. A file that cannot be read is logged, and replaced later.
func Open(path string, directory *Directory, log *slog.Logger) *Book {
	b := &Book{path: path, directory: directory, log: log, saving: make(chan struct{}, 1), asking: map[string]*lookup{}}
	b.known = memory{map[string]Account{}, map[string]string{}, map[string]string{}}
	var saved memory
	text, err := os.ReadFile(path)
	if err == nil {
		err = json.Unmarshal(text, &saved)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		log.Warn("cannot read the names of this machine's users; they are learned again", "file", path, "err", err)
	}
	maps.Copy(b.known.Accounts, saved.Accounts)
	maps.Copy(b.known.Names, saved.Names)
	maps.Copy(b.known.Groups, saved.Groups)
	return b
}

// ByID returns the account with the number. Any error but [ErrUnknown] leaves open whether there is one.
func (b *Book) ByID(uid string) (Account, error) {
	a, err := b.confirmID(uid)
	if err == nil {
		return a, nil
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.recall(b.known.Names[uid], err)
}

// ByName is ByID for a name. The account's name may be spelled in another way: many directories ignore case.
func (b *Book) ByName(name string) (Account, error) {
	a, err := b.confirm(name)
	if err == nil {
		return a, nil
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.recall(name, err)
}

// confirmID and confirm return only what the directory says now.
func (b *Book) confirmID(uid string) (Account, error) {
	return b.ask("uid "+uid, func() (Account, error) { return b.learn(b.directory.ByID, uid, true) })
}

func (b *Book) confirm(name string) (Account, error) {
	return b.ask("user "+name, func() (Account, error) { return b.learn(b.directory.ByName, name, false) })
}

// Group returns the number of a group. Errors are as for ByID.
func (b *Book) Group(name string) (gid string, err error) {
	a, err := b.ask("group "+name, func() (Account, error) {
		g, err := b.directory.Group(name)
		if err != nil {
			return Account{}, err
		}
		b.mu.Lock()
		defer b.mu.Unlock()
		b.unsaved = b.unsaved || b.known.Groups[name] != g.Gid
		b.known.Groups[name] = g.Gid
		return Account{GID: g.Gid}, nil
	})
	b.mu.Lock()
	defer b.mu.Unlock()
	if gid, known := b.known.Groups[name]; known {
		return gid, nil
	}
	return a.GID, err
}

// Remembers reports whether the book has seen an account with the name. It does not ask the directory.
func (b *Book) Remembers(name string) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	_, known := b.known.Accounts[name]
	return known
}

// recall returns the remembered account, or else why. The caller must hold mu.
func (b *Book) recall(name string, why error) (Account, error) {
	a, known := b.known.Accounts[name]
	if !known {
		return a, why
	}
	a.Remembered = true
	return a, nil
}

// learn looks up an account and remembers it. ByID says that the key is its number, so that the name is the one
// that the number stands for.
func (b *Book) learn(find func(string) (*user.User, error), key string, byID bool) (Account, error) {
	u, err := find(key)
	if err != nil {
		return Account{}, err
	}
	a := Account{Name: u.Username, UID: u.Uid, GID: u.Gid, Home: u.HomeDir}
	b.mu.Lock()
	defer b.mu.Unlock()
	old, known := b.known.Accounts[a.Name]
	if !known && len(b.known.Accounts) >= maxAccounts {
		return a, nil
	}
	if old.UID != a.UID && b.known.Names[old.UID] == a.Name {
		delete(b.known.Names, old.UID) // the name has another number now
	}
	name := b.known.Names[a.UID]
	if byID || !known || name == "" { // a new name with an old number means that the number was given again
		b.known.Names[a.UID] = a.Name
	}
	b.known.Accounts[a.Name] = a
	b.unsaved = b.unsaved || old != a || name != b.known.Names[a.UID]
	return a, nil
}

// ask returns the result of find, unless that takes too long. Callers with the same key share a call and its
// deadline, so only the first ones wait for a directory that hangs.
func (b *Book) ask(key string, find func() (Account, error)) (Account, error) {
	b.mu.Lock()
	l := b.asking[key]
	if l == nil && len(b.asking) < maxLookups {
		l = &lookup{until: time.Now().Add(Timeout), done: make(chan struct{})}
		b.asking[key] = l
		go b.answer(key, l, find)
	}
	b.mu.Unlock()
	if l == nil {
		return Account{}, fmt.Errorf("%d other lookups are waiting for answers", maxLookups)
	}
	late := time.NewTimer(time.Until(l.until))
	defer late.Stop()
	select {
	case <-l.done:
		return l.account, l.err
	case <-late.C:
		return Account{}, fmt.Errorf("no answer within %s", Timeout)
	}
}

func (b *Book) answer(key string, l *lookup, find func() (Account, error)) {
	defer close(l.done)
	l.account, l.err = find()
	switch l.err.(type) {
	case user.UnknownUserError, user.UnknownUserIdError, user.UnknownGroupError:
		l.err = ErrUnknown
	}
	b.save()
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.asking, key)
}

// save writes what is new. After a failure the next lookup tries again: a full disk must not lock users out.
func (b *Book) save() {
	b.saving <- struct{}{}
	defer func() { <-b.saving }()
	b.mu.Lock()
	var text []byte
	if b.unsaved {
		text, _ = json.Marshal(b.known) // cannot fail: it has only strings
	}
	b.unsaved = false
	b.mu.Unlock()
	if text == nil {
		return
	}
	if err := durable.Write(b.path, text); err != nil {
		b.log.Warn("cannot save the names of this machine's users", "err", err)
		b.mu.Lock()
		defer b.mu.Unlock()
		b.unsaved = true
	}
}
