package doctor

import (
	"os"
	"strings"
	"testing"

	"ddocker/api/request"
	"ddocker/settings"
)

func judgeSettings(t *testing.T, text string) []complaint {
	t.Helper()
	f, err := settings.Parse("info.json", []byte(text))
	if err != nil {
		t.Fatal(err)
	}
	return riskySettings(&Cluster{Settings: f.Settings})
}

func TestSettingsThatGiveRootOrTheFilesOfOthersAreNamed(t *testing.T) {
	const root, homes, shared, harmless = "root access to the hosts", "all other users' home directories", "whoever owns them", ""
	for field, byProblem := range map[string]map[string][]string{
		"additional_options": {
			root: {"-v /:/host:ro", "-v /var/run/docker.sock:/s:ro", "--volume=/etc/:/e", "-v /etc:/e:ro", "-v /usr/local:/l", "-v /dev:/dev", "-v /var:/v",
				"--mount type=volume,dst=/h,volume-opt=o=bind,volume-opt=device=/root", "--privileged", "--pid=host", "--net host", "--cap-add cap_sys_admin",
				"--device /dev/nvme0n1", "--device-cgroup-rule 'b 8:* rw'"},
			homes:  {"-v /home:/home", "-v /nfs/home/:/home:ro", "--mount type=bind,src=/home,dst=/h", "-u $(id -u):$(id -g) -v /data/../home:/h"},
			shared: {"-v /scratch:/scratch", "-v /home/admin:/a:ro"},
			harmless: {"-v /home/$USER:/home/$USER", "-v ~/data:/data", "-v /data/sets:/sets:ro,z", "-v /etc/localtime:/etc/localtime:ro", "-v cache:/cache",
				"--shm-size 8g", "--cap-add SYS_PTRACE", "--device /dev/fuse", "--privileged=false"},
		},
		"bind_roots": {root: {"/etc", "/var", "/run"}, homes: {"/home"}, shared: {"/data/sets"}, harmless: {"/home/{user}", "/opt/work/{user}"}},
		"allow":      {root: {"privileged", "host-pid", "volume-options", "cap-add=ALL", "device=/dev/sda"}, harmless: {"build", "swap", "cap-add=SYS_PTRACE"}},
	} {
		for problem, values := range byProblem {
			for _, value := range values {
				found := judgeSettings(t, `{"`+field+`": ["`+value+`"]}`)
				if problem == harmless && len(found) == 0 {
					continue
				}
				if problem == harmless || len(found) != 1 || !strings.Contains(found[0].Problem, problem) || !strings.Contains(found[0].Problem, field) || found[0].Note != (problem == shared) {
					t.Errorf("%s in %s gives %+v, want %q", value, field, found, problem)
				}
			}
		}
	}
}

func TestAPathIsJudgedByTheDataDirectoriesOfEachHost(t *testing.T) {
	hosts := []*Host{{Name: "silent"}, {Name: "old", Report: &Report{}}, {Name: "gpu2", Report: &Report{Traits: Traits{DataDirs: []string{"/data/docker"}}}}}
	for path, exposes := range map[string]bool{"/data": true, "/data/docker/volumes/": true, "/data/docker-files": false, "/data/{user}": false} {
		for _, s := range []settings.Settings{{BindRoots: []string{path}}, {Options: []string{"-v " + strings.Replace(path, "{user}", "$USER", 1) + ":/d:ro"}}} {
			found := riskySettings(&Cluster{Hosts: hosts, Settings: s})
			named := len(found) == 1 && !found[0].Note && strings.Contains(found[0].Problem, "root access to the hosts") && strings.Contains(found[0].Problem, "host gpu2")
			if named != exposes {
				t.Errorf("the roots %q and the options %q give %+v", s.BindRoots, s.Options, found)
			}
		}
	}
}

func TestTheTemplateAndTheManualGiveUsersNothingOfTheHosts(t *testing.T) {
	for _, file := range []string{"../info_template.json", "../docs/admin/install.md", "../docs/admin/users.md", "../docs/admin/tutorial.md"} {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		examples := []string{string(text)}
		if strings.HasSuffix(file, ".md") {
			examples = strings.Split(string(text), "```json\n")[1:]
		}
		for _, example := range examples {
			example, _, _ = strings.Cut(example, "```")
			f, err := settings.Parse(file, []byte(example))
			if err != nil {
				t.Fatal(err)
			}
			if given := request.ListRisks(settings.Settings{Options: f.Options, Allow: []string{}}); len(given)+len(f.BindRoots)+len(f.Allow) > 0 {
				t.Errorf("%s has the options %q, the roots %q and the rights %q", file, f.Options, f.BindRoots, f.Allow)
			}
		}
	}
}

func TestTheManualsSettingsForALabDrawNoComplaint(t *testing.T) {
	page, err := os.ReadFile("../docs/admin/lab-settings.md")
	_, example, found := strings.Cut(string(page), "```json\n")
	if !found {
		t.Fatalf("the page has no example: %v", err)
	}
	example, _, _ = strings.Cut(example, "```")
	if complaints := judgeSettings(t, example); len(complaints) > 0 {
		t.Errorf("got %+v", complaints)
	}

	f, _ := settings.Parse("info.json", []byte(example)) // judgeSettings has checked it
	if notes := optionsThatBreakPython(&Cluster{Settings: f.Settings}); len(notes) > 0 {
		t.Errorf("got %+v", notes)
	}
}
