// SPDX-License-Identifier: Apache-2.0

// Packs a module as the go command does. Its arguments are PATH VERSION FOLDER ZIP.
package main

import (
	"bytes"
	"log"
	"os"

	"golang.org/x/mod/module"
	"golang.org/x/mod/zip"
)

func main() {
	if len(os.Args) != 5 {
		log.Fatal("usage: go run . PATH VERSION FOLDER ZIP")
	}
	var packed bytes.Buffer
	if err := zip.CreateFromDir(&packed, module.Version{Path: os.Args[1], Version: os.Args[2]}, os.Args[3]); err != nil {
		log.Fatal(err)
	}
	if err := os.WriteFile(os.Args[4], packed.Bytes(), 0o644); err != nil {
		log.Fatal(err)
	}
}
