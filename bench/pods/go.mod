module firn.bench/pods

go 1.27.0

require (
	golang.org/x/net v0.65.0
	golang.org/x/sys v0.51.0
	google.golang.org/protobuf v1.36.12
)

require golang.org/x/text v0.45.0 // indirect
