module firn.bench/pods

go 1.26.0

require (
	golang.org/x/net v0.62.0
	golang.org/x/sys v0.49.0
	google.golang.org/protobuf v1.36.11
)

require golang.org/x/text v0.43.0 // indirect
