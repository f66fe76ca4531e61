package ledger

import "strings"

func (a args) objectCommand(verb string, c *Command) {
	switch verb {
	case "define":
		c.Define = &Define{Kind: Kind(a.word(0)), Name: a.word(1), Home: a.key("home"), Owner: a.key("owner"), Subnets: a.subnets()}
		c.Define.Confined = Confinement(a.key("confined"))
	case "made":
		c.Made = &Made{Kind: Kind(a.word(0)), Name: a.word(1), Node: a.key("on"), ID: a.word(2), Found: a.has("found")}
	case "namesake":
		c.ReportNamesake = &ReportNamesake{Node: a.key("on"), Volume: a.word(0), Exists: !a.has("gone")}
	case "unmade":
		c.Unmade = &Unmade{Kind(a.word(0)), a.word(1), a.key("on"), a.word(2)}
	case "undefine":
		c.Undefine = &Undefine{Kind(a.word(0)), a.word(1), a.word(2), a.keys["done"], 0, false}
	case "attach":
		c.Attach = &Attach{Placement: a.word(0), Network: a.word(1), Detach: a.has("detach")}
		if a.has("addressed") {
			c.Attach.Endpoint = &Endpoint{}
		}
	case "survey":
		c.Survey = a.survey()
	case "mute":
		c.Mute = &Mute{Node: a.key("on"), Placements: a.words}
	case "move":
		c.Move = &Move{Placements: a.words, Candidates: strings.Split(a.key("to"), ",")}
	case "chown":
		c.Chown = &Chown{To: a.word(0), From: a.key("from"), Kind: Kind(a.key("kind")), Keys: a.keys["key"], Rename: a.has("rename")}
		if node, id, found := strings.Cut(a.key("found"), ":"); found {
			c.Chown.Found = map[string]Instance{a.key("key"): {Node: node, ID: id}}
		}
	case "adduser":
		c.AddUser = &AddUser{Name: a.word(0), Role: Role(a.word(1))}
	default:
		a.rotationCommand(verb, c)
	}
}
