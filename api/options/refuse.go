package options

// refusal is the reason why a flag of docker run cannot be in additional_options. The flag's Set
// method returns it as an error.
type refusal string

const (
	sized    refusal = "is decided by the cluster: use service types"
	ofCores  refusal = `has a setting of its own, which holds for all containers: use "ddocker config set defaults/cpu 8", or service types`
	ofMemory refusal = `has a setting of its own, which holds for all containers: use "ddocker config set defaults/mem 16g", or service types`
	ported   refusal = "is decided by the cluster: it chooses ports from start_port_num up"
	single   refusal = "belongs to one container, not to all of them"
	attached refusal = "needs a client that waits for the container"
	onHost   refusal = "names a file on one host: write the content of the file here"
)

// Error returns the end of a sentence that starts with the flag's name.
func (r refusal) Error() string { return string(r) }

// Set always returns the refusal.
func (r refusal) Set(string) error { return r }

// String returns "": no flag has a default.
func (r refusal) String() string { return "" }

// Type returns the type in pflag's messages.
func (r refusal) Type() string { return "value" }

// refused is a flag with its own reason, instead of the error "unknown flag".
type refused struct {
	name, short string
	why         refusal
	bare        bool
}

func refusals() []refused {
	return []refused{
		{name: "attach", short: "a", why: attached},
		{name: "cidfile", why: single},
		{name: "cpu-period", why: sized},
		{name: "cpu-quota", why: ofCores},
		{name: "cpu-shares", short: "c", why: sized},
		{name: "cpus", why: ofCores},
		{name: "cpuset-cpus", why: sized},
		{name: "cpuset-mems", why: sized},
		{name: "detach", short: "d", why: attached, bare: true},
		{name: "env-file", why: onHost},
		{name: "gpus", why: sized},
		{name: "hostname", short: "h", why: single},
		{name: "ip", why: single},
		{name: "ip6", why: single},
		{name: "label-file", why: onHost},
		{name: "link", why: single},
		{name: "mac-address", why: single},
		{name: "memory", short: "m", why: ofMemory},
		{name: "memory-reservation", why: sized},
		{name: "name", why: single},
		{name: "network-alias", why: single},
		{name: "publish", short: "p", why: ported},
		{name: "publish-all", short: "P", why: ported, bare: true},
		{name: "rm", why: single, bare: true},
		{name: "volumes-from", why: single},
	}
}
