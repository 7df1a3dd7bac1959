module firn/tests/tls/chains

go 1.27.0
