# SPDX-License-Identifier: Apache-2.0
# Part of proto/CMakeLists.txt: gRPC's stubs for tests and benchmarks, in C++ (firn_proto) and Python
# (firn_proto_python, under build/…/proto/python).
find_package(gRPC CONFIG REQUIRED)  # pkg-config takes 40 s to resolve its dependencies.
# On Debian, find_package succeeds with only gRPC's C library.
get_property(grpc_includes TARGET gRPC::grpc++ PROPERTY INTERFACE_INCLUDE_DIRECTORIES)
find_path(GRPCPP_HEADERS grpcpp/grpcpp.h HINTS ${grpc_includes} REQUIRED)
# re2's redundant -pthread would prevent some targets from using the precompiled headers.
set_property(TARGET re2::re2 PROPERTY INTERFACE_COMPILE_OPTIONS)
find_program(GRPC_CPP_PLUGIN grpc_cpp_plugin REQUIRED)
find_program(GRPC_PYTHON_PLUGIN grpc_python_plugin REQUIRED)

firn_protoc(PROTO_SERVICES ${PROTO_CPP} PROTOS ${FIRN_PROTOS} grpc/health/v1/health
  SUFFIXES .grpc.pb.cc .grpc.pb.h
  OPTIONS --grpc_out=${PROTO_CPP} --plugin=protoc-gen-grpc=${GRPC_CPP_PLUGIN})
add_library(firn_proto STATIC EXCLUDE_FROM_ALL ${PROTO_SERVICES})
target_link_libraries(firn_proto PUBLIC firn_messages gRPC::grpc++)
target_compile_options(firn_proto PUBLIC -Wno-cpp)  # Debian's Abseil includes <ciso646>.
firn_cold_code(firn_proto)
firn_instrument_foreign(firn_proto)
# For tools such as clang-tidy, which need the headers but build nothing.
add_custom_target(firn_proto_headers DEPENDS ${PROTO_MESSAGES} ${PROTO_SERVICES} ${PROTO_ETCD})

set(PROTO_PYTHON ${CMAKE_CURRENT_BINARY_DIR}/python)
firn_protoc(PROTO_MODULES ${PROTO_PYTHON} PROTOS ${FIRN_PROTOS}
  SUFFIXES _pb2.py _pb2.pyi _pb2_grpc.py
  OPTIONS --python_out=${PROTO_PYTHON} --pyi_out=${PROTO_PYTHON} --grpc_out=${PROTO_PYTHON}
    --plugin=protoc-gen-grpc=${GRPC_PYTHON_PLUGIN})
firn_protoc(PROTO_MODULES ${PROTO_PYTHON} PROTOS ${ETCD_PROTOS}
  SUFFIXES _pb2.py OPTIONS --python_out=${PROTO_PYTHON})
add_custom_target(firn_proto_python ALL DEPENDS ${PROTO_MODULES})
