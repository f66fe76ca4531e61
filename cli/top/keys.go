package top

import (
	"bufio"
	"unicode"
)

// Keys that are no characters. None stands for those that mean nothing here.
const (
	none rune = -1 - iota
	up
	down
	left
	right
	pageUp
	pageDown
	home
	end
	backTab
)

const (
	escape    = '\033'
	backspace = '\177'
	ctrlC     = 'C' - '@'
	ctrlU     = 'U' - '@'
	// maxFilter bounds what is typed or pasted, in characters.
	maxFilter = 100
	// sideStep is how many columns one key scrolls.
	sideStep = 16
)

const help = `1 2 3 4, Tab     GPUs, queue, containers, hosts
s S or > <       sort by the next or the previous column
r                reverse the order
/                show only rows that have all the words you type
m                show only mine, or all again
Enter            show the members of the job at the cursor >
Esc              show all rows, or go back from a job
arrows, h j k l  scroll; a line that ends in > goes on
PgUp PgDn, g G   scroll by pages, to the start, to the end
q, Ctrl-C        quit`

// readKey reads one key. A terminal sends a key's sequence in one piece, so an escape that nothing
// follows is the key of that name.
func readKey(in *bufio.Reader) (rune, error) {
	key, _, err := in.ReadRune()
	if key != escape || in.Buffered() == 0 {
		return key, err
	}
	if next, _ := in.ReadByte(); next != '[' && next != 'O' {
		return escape, in.UnreadByte()
	}
	var sequence []byte
	for in.Buffered() > 0 {
		b, _ := in.ReadByte()
		if sequence = append(sequence, b); b >= '@' {
			break
		}
	}
	key, known := map[string]rune{
		"A": up, "B": down, "C": right, "D": left, "5~": pageUp, "6~": pageDown, "Z": backTab,
		"H": home, "1~": home, "7~": home, "F": end, "4~": end, "8~": end,
	}[string(sequence)]
	if !known {
		return none, nil
	}
	return key, nil
}

// press changes the view, and reports whether the user wants to leave.
func (v *view) press(key rune) (quit bool) {
	switch {
	case key == ctrlC:
		return true
	case v.helping:
		v.helping = false
	case v.typing && key >= 0:
		v.edit(key)
	case key == 'q' || key == 'Q':
		return true
	default:
		v.choose(key)
		_, at := v.table()
		at.scroll(key, v.page)
	}
	return false
}

func (v *view) edit(key rune) {
	switch {
	case key == '\r' || key == '\n':
		v.typing = false
	case key == escape:
		v.typing, v.filter = false, nil
	case key == ctrlU:
		v.filter = nil
	case key == backspace || key == '\b':
		v.filter = v.filter[:max(0, len(v.filter)-1)]
	case unicode.IsPrint(key) && len(v.filter) < maxFilter:
		v.filter = append(v.filter, key)
	}
	_, at := v.table()
	at.row = 0
}

func (v *view) choose(key rune) {
	t, at := v.table()
	columns := len(t.titles)
	switch key {
	case '1', '2', '3', '4':
		v.showList(int(key - '1'))
	case '\t':
		v.showList(v.shown + 1)
	case backTab:
		v.showList(v.shown + len(v.places) - 1)
	case '\r', '\n':
		if v.open != nil {
			v.showList(v.shown)
		} else if v.pointed != "" {
			v.open, v.filter = &openJob{name: v.pointed, filter: v.filter}, nil
		}
	case 's', '>':
		at.sorted, at.reversed, at.row = (at.sorted+1)%columns, false, 0
	case 'S', '<':
		at.sorted, at.reversed, at.row = (at.sorted+columns-1)%columns, false, 0
	case 'r':
		at.reversed, at.row = !at.reversed, 0
	case '/':
		v.typing = true
	case 'm':
		v.mine = !v.mine
	case escape:
		if v.open == nil {
			v.filter, v.mine = nil, false
		} else if len(v.filter) > 0 {
			v.filter = nil
		} else {
			v.showList(v.shown)
		}
	case '?':
		v.helping = true
	}
}

// showList shows the nth list, also in place of a job.
func (v *view) showList(n int) {
	if v.open != nil {
		v.filter, v.open = v.open.filter, nil
	}
	v.shown = n % len(v.places)
}

// scroll may go too far: the next frame knows the limits.
func (at *place) scroll(key rune, page int) {
	switch key {
	case up, 'k':
		at.row--
	case down, 'j':
		at.row++
	case left, 'h':
		at.column -= sideStep
	case right, 'l':
		at.column += sideStep
	case pageUp:
		at.row -= page
	case pageDown, ' ':
		at.row += page
	case home, 'g':
		at.row, at.column = 0, 0
	case end, 'G':
		at.row = 1 << 30
	}
}
