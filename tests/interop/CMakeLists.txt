# SPDX-License-Identifier: Apache-2.0
# Firn's HTTP/2 and gRPC against other implementations.
firn_python_test(interop.grpcio quick PYTEST interop_test.py -k grpcio)
firn_python_test(interop.others outside PYTEST interop_test.py -k "not grpcio")
firn_python_test(interop.nghttp2 outside PYTEST nghttp2_test.py
  ENVIRONMENT FIRN_RPC_TEST=${PROJECT_BINARY_DIR}/src/rpc/rpc_test)
