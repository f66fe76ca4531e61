//go:build services

package services

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"ddocker/test/lab"
)

// bank is alice's project with PostgreSQL, which commits payments all the time. It begins on h3.
type bank struct {
	*lab.Lab
	alice *user
	// newest is what the database had when h3 died.
	newest rows
}

// rows is a state of the database: all entries of the journal, and the checksum of so many payments, which are random.
type rows struct{ journal, payments, checksum string }

// An ordinary user recovers from four losses, each with one command that ddocker has printed.
func TestFourRecoveriesOfADatabase(t *testing.T) {
	t.Setenv("DDOCKER_LAB_CGROUP2", "h1 h2 h3") // for the pause
	b := &bank{Lab: lab.StartForTest(t, 3, "h2=overlay2")}
	b.Cluster(t)
	b.alice = newUser(t, b.Lab)
	b.alice.prelude += `export COMPOSE_FILE=$testdata/bank.yaml; sql() { docker exec bank-db-1 psql -qAtc "$1"; }` + "\n"
	for _, chapter := range []struct {
		name string
		play func(*testing.T)
	}{
		{"deploy", b.deploy}, {"a deleted file", b.deleteFile}, {"a dropped table", b.dropTable}, {"a dead host", b.loseHost}, {"the host returns", b.goBack},
	} {
		if !t.Run(chapter.name, chapter.play) {
			said, _ := b.alice.try(t, "docker logs --tail 30 bank-db-1")
			t.Logf("the database wrote:\n%s", said)
			return
		}
	}
}

// write adds an entry to the journal when the load is running, and returns what is committed then.
func (b *bank) write(t *testing.T, entry string) (is rows) {
	t.Helper()
	const count = `sql "select count(*) from payments"`
	b.alice.await(t, fmt.Sprintf("[ $(%s) -gt $((%s + 20)) ]", count, b.alice.want(t, count, `^\d+\n$`)), "")
	b.alice.want(t, `sql "insert into journal (entry) values ('`+entry+`')"`, "")
	fmt.Sscan(b.alice.want(t, readRows("n"), `^\S+ \d+ \w+\n$`), &is.journal, &is.payments, &is.checksum)
	return is
}

// readRows returns a script that prints the rows up to a payment. It prints nothing if the payments have a gap.
func readRows(last string) string {
	return `sql "select concat_ws(' ', (select string_agg(entry, ',' order by id) from journal), count(*), md5(string_agg(amount::text, '' order by n)))
		from payments where n <= ` + last + ` having (select count(*) = max(n) from payments)"`
}

// wantRows checks the database now and after a "compose up", which must keep new rows too. The sidecar must see the same volume.
func (b *bank) wantRows(t *testing.T, want rows) {
	t.Helper()
	check := func(want rows) {
		t.Helper()
		b.alice.await(t, `sql "select 1"`, "")
		b.alice.want(t, readRows(want.payments), fmt.Sprintf("^%s %s %s\n$", want.journal, want.payments, want.checksum))
	}
	check(want)
	want = b.write(t, "checked")
	b.alice.want(t, "docker compose up -d", "")
	check(want)
	b.alice.want(t, "docker exec bank-db-1 sh -c 'echo "+want.checksum+" >/data/mark'; docker compose exec -T sidecar sh -c 'cat /data/mark'", want.checksum)
}

// backUp makes a restore point, as the night would, and returns what that prints.
func (b *bank) backUp(t *testing.T) string {
	t.Helper()
	return b.alice.want(t, "ddocker backup bank-db-1 now", `CAUSE\n.* yes `)
}

// findAdvice returns the first command in an output that begins with these words.
func findAdvice(t *testing.T, out, words string) string {
	t.Helper()
	groups := regexp.MustCompile(`"(` + words + `[^"]*)"`).FindStringSubmatch(out)
	if groups == nil {
		t.Fatalf("%q is not advised in:\n%s", words, out)
	}
	return groups[1]
}

// restore types the restore of volumes that an output advises, and agrees to its question.
func (b *bank) restore(t *testing.T, out string) {
	t.Helper()
	b.alice.want(t, "echo yes | script -qec '"+findAdvice(t, out, "ddocker volume restore")+"' /dev/null", `(?s)Restore\? .*To undo this`)
}

func (b *bank) deploy(t *testing.T) {
	b.alice.want(t, "docker import $tools/postgres.tar postgres; docker run --rm -l ddocker.node=h3 postgres postgres -V", "PostgreSQL")
	b.Host(1).DDocker(t, "node", "drain", "h1")
	b.Host(1).DDocker(t, "node", "drain", "h2")
	b.alice.want(t, "docker compose up -d", "")
	b.Host(1).DDocker(t, "node", "activate", "h1")
	b.Host(1).DDocker(t, "node", "activate", "h2")
	b.alice.await(t, `sql "create table journal (id serial, entry text); create table payments (n int primary key, amount float)"`, "")
}

func (b *bank) deleteFile(t *testing.T) {
	b.alice.want(t, "docker exec bank-db-1 sh -c 'echo balanced >/data/report'", "")
	b.backUp(t)
	b.alice.want(t, "docker exec bank-db-1 sh -c 'rm /data/report'", "")
	read := findAdvice(t, b.backUp(t), "ddocker cp --from-backup")
	now := b.write(t, "opened")
	b.alice.want(t, strings.Replace(read, "PATH", "/data/report", 1)+"; cat report", `balanced\n$`)
	b.wantRows(t, now)
}

func (b *bank) dropTable(t *testing.T) {
	saved := b.write(t, "saved")
	listed := b.backUp(t)
	b.alice.want(t, `sql "drop table journal"; docker exec bank-db-1 sh -c 'echo layer >/tmp/own'`, "")
	b.backUp(t) // the newest point lacks the table
	b.restore(t, listed)
	b.wantRows(t, saved)
	b.alice.want(t, "docker exec bank-db-1 sh -c 'cat /tmp/own'", "layer")
}

func (b *bank) loseHost(t *testing.T) {
	saved := b.write(t, "saved")
	b.backUp(t)
	b.newest = b.write(t, "unsaved")
	b.Host(3).Cut(t)
	if err := b.Do("poweroff", "3"); err != nil {
		t.Fatal(err)
	}
	b.alice.await(t, "ddocker why bank-db-1", "start --from-backup")
	b.alice.want(t, findAdvice(t, b.alice.want(t, "ddocker why bank-db-1", ""), "ddocker start --from-backup"), ` old\)`)
	b.wantRows(t, saved)
}

func (b *bank) goBack(t *testing.T) {
	if err := b.Do("poweron", "3"); err != nil {
		t.Fatal(err)
	}
	const notice = "ddocker notices | grep 'h3 is back.*bank-db-1'"
	b.alice.await(t, notice, "")
	b.restore(t, b.alice.want(t, notice, ""))
	b.wantRows(t, b.newest)

	// The old container mounts the volumes that are in use again, so its removal must spare them.
	b.alice.want(t, "docker compose down; "+findAdvice(t, b.alice.want(t, notice, ""), "ddocker rm -v")+"; docker compose up -d", "")
	b.newest.journal += ",checked"
	b.wantRows(t, b.newest)
	b.backUp(t)
}
