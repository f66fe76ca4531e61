package wire_test

import (
	"fmt"

	"ddocker/api/wire"
)

// A body has the fields that Docker documents, whatever the client called them. Unknown fields are
// dropped, and keys that Docker takes for the same are refused.
func ExampleShape_Read() {
	shape := wire.CreateShape()
	fields, err := shape.Read([]byte(`{"image":"busybox","future":1,"hostconfig":{"PRIVILEGED":true}}`))
	fmt.Println(string(wire.Raw(fields)), err)
	_, err = shape.Read([]byte(`{"Image":"busybox","image":"alpine"}`))
	fmt.Println(err)
	// Output:
	// {"HostConfig":{"Privileged":true},"Image":"busybox"} <nil>
	// read the request: the keys "Image" and "image" are the same to Docker: give only one of them
}
