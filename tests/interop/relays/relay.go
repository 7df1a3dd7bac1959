// SPDX-License-Identifier: Apache-2.0
//
// The relay for grpc-go; see ../interop_test.py.
package main

import (
	"bufio"
	"context"
	"encoding/hex"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/encoding/gzip"
	"google.golang.org/grpc/status"
)

type hexCodec struct{}

func (hexCodec) Name() string                  { return "proto" }
func (hexCodec) Marshal(v any) ([]byte, error) { return hex.DecodeString(v.(string)[1:]) }
func (hexCodec) Unmarshal(data []byte, _ any) error {
	_, err := fmt.Printf("x%x\n", data)
	return err
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func main() {
	security, options := insecure.NewCredentials(), []grpc.CallOption{grpc.ForceCodec(hexCodec{})}
	if len(os.Args) > 2 {
		security = must(credentials.NewClientTLSFromFile(os.Args[2], ""))
		options = append(options, grpc.UseCompressor(gzip.Name))
	}
	client := must(grpc.NewClient(os.Args[1], grpc.WithTransportCredentials(security)))
	for input := bufio.NewReader(os.Stdin); ; {
		var path, request string
		var count int
		if _, err := fmt.Fscan(input, &path, &count, &request); err != nil {
			return
		}
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		call := must(client.NewStream(ctx, &grpc.StreamDesc{ServerStreams: true}, path, options...))
		err := call.SendMsg(request)
		for ; count > 0 && err == nil; count-- {
			err = call.RecvMsg(nil)
		}
		if err == nil || err == io.EOF {
			fmt.Println(0)
		} else {
			fmt.Println(int(status.Code(err)), strings.Join(call.Trailer()["firn-reason"], ""))
		}
		cancel()
	}
}
