module firn.example/cluster/workload

go 1.25.0

require (
	firn.example/firn v0.0.0
	golang.org/x/sys v0.47.0
)

require (
	github.com/tidwall/btree v1.8.2 // indirect
	golang.org/x/net v0.58.0 // indirect
	golang.org/x/sync v0.22.0 // indirect
	golang.org/x/text v0.41.0 // indirect
	google.golang.org/genproto/googleapis/rpc v0.0.0-20260526163538-3dc84a4a5aaa // indirect
	google.golang.org/grpc v1.83.2 // indirect
	google.golang.org/protobuf v1.36.11 // indirect
)

replace firn.example/firn => ../../../clients/go
