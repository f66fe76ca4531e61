// Program runs package specimen in a container. Built with CGO_ENABLED=0, it needs no libraries.
//
//	program build DIR...         fills each directory with every kind of file
//	program fingerprint DIR...   prints a line for each file
package main

import (
	"fmt"
	"log"
	"os"
	"strings"

	"ddocker/machine/files/filestest/specimen"
)

func main() {
	log.SetFlags(0)
	if len(os.Args) < 3 || os.Args[1] != "build" && os.Args[1] != "fingerprint" {
		log.Fatal("usage: program build|fingerprint DIR...")
	}
	for _, dir := range os.Args[2:] {
		var lines []string
		var err error
		if os.Args[1] == "build" {
			err = specimen.Build(dir)
		} else if lines, err = specimen.Fingerprint(dir); err == nil {
			fmt.Println(strings.Join(lines, "\n"))
		}
		if err != nil {
			log.Fatal(err)
		}
	}
}
