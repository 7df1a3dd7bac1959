# SPDX-License-Identifier: Apache-2.0
# Tests the crate with this build's shared library. The C++ compiler links the tests, so a sanitizer
# also watches Rust's heap. Cargo builds the crate itself; ./dev lint runs clippy and rustfmt.
separate_arguments(flags UNIX_COMMAND "${CMAKE_EXE_LINKER_FLAGS}")
if(FIRN_SANITIZE)
  list(APPEND flags -fsanitize=${FIRN_SANITIZE})
endif()
list(TRANSFORM flags PREPEND -Clink-arg=)
string(JOIN " " flags -Clinker=${CMAKE_CXX_COMPILER} -Cdefault-linker-libraries ${flags})

# What the build script must find: a line for each part, with paths within src.
function(firn_list_sources output)
  set(lines "")
  foreach(part IN LISTS ARGN)
    get_target_property(sources firn_${part} SOURCES)
    get_target_property(folder firn_${part} SOURCE_DIR)
    cmake_path(RELATIVE_PATH folder BASE_DIRECTORY ${PROJECT_SOURCE_DIR}/src)
    list(TRANSFORM sources PREPEND ${folder}/)
    list(JOIN sources " " line)
    string(APPEND lines "${line}\n")
  endforeach()
  file(GENERATE OUTPUT ${output} CONTENT "${lines}")
endfunction()

set(parts ${FIRN_ENGINE_PARTS})
set(features "")
if(TARGET firn_s3_shared)
  list(APPEND parts s3 encryption c_s3)
  list(APPEND features s3)
endif()
firn_list_sources(sources.txt ${parts})
if(TARGET firn_client_shared)
  string(REGEX MATCHALL "client_[a-z0-9_]+" parts "${FIRN_CLIENT_OBJECTS}")
  firn_list_sources(client_sources.txt ${parts})
  list(APPEND features client)
endif()
list(JOIN features , features)

set(environment
  FIRN_LIB_DIR=${PROJECT_BINARY_DIR} LD_LIBRARY_PATH=${PROJECT_BINARY_DIR}
  FIRN_SOURCE_LIST=${CMAKE_CURRENT_BINARY_DIR}/sources.txt FIRN_FEATURES=${features}
  CARGO_TARGET_DIR=${CMAKE_CURRENT_BINARY_DIR}/target CARGO_INCREMENTAL=0
  CARGO_PROFILE_DEV_DEBUG=line-tables-only "RUSTFLAGS=${flags}" "RUSTDOCFLAGS=${flags}"
  RUST_BACKTRACE=0 RUSTC_BOOTSTRAP=1)  # Only then does rustdoc check the codes of compile_fail.
set_property(GLOBAL PROPERTY FIRN_RUST_ENVIRONMENT ${environment})  # For tests/scenarios.
firn_python_test(rust_client quick PYTEST tests/crate_test.py ENVIRONMENT ${environment})
if(FIRN_SERVER)
  firn_python_test(rust_cluster processes PYTEST tests/cluster_test.py ENVIRONMENT ${environment})
endif()
firn_python_test(compat.rust extended PYTEST ../../tests/compat/rust_examples_test.py
  ENVIRONMENT ${environment})
