// SPDX-License-Identifier: Apache-2.0

// Package firnv1 has the generated stubs of firn.v1, Firn's gRPC API. Use them for the calls that
// package firn lacks, such as those for membership and backups.
//
// Protobuf registers each file once, and panics at the start of a program that registers one twice.
// So if your program has its own stubs of these protos, delete them and import this package.
package firnv1

//go:generate ./generate.sh
