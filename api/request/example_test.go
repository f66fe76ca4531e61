package request_test

import (
	"fmt"

	"ddocker/api/request"
	"ddocker/api/wire"
	"ddocker/settings"
)

// The body of a create becomes a request for the ledger. Cores are counted in thousandths.
func ExampleSpec_Request() {
	spec, err := request.Read([]byte(`{"Image":"busybox","HostConfig":{
		"NanoCpus":1500000000,
		"DeviceRequests":[{"Count":1,"Capabilities":[["gpu"]],"Options":{"model":"A100"}}],
		"PortBindings":{"80/tcp":[{"HostPort":"8000-8010"}]}}}`))
	if err != nil {
		fmt.Println(err)
		return
	}
	_, request, err := spec.Request(settings.Settings{})
	fmt.Println(string(wire.Raw(request)), err)
	// Output:
	// {"MilliCPU":1500,"GPUs":[{"Model":"A100"}],"Ports":[{"Host":8000,"End":8010,"Container":80,"Proto":"tcp"}]} <nil>
}
