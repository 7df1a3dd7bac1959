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
set(parts ${FIRN_ENGINE_PARTS})
set(features "")
if(TARGET firn_s3_shared)
  list(APPEND parts s3 encryption c_s3)
  set(features s3)
endif()
set(lines "")
foreach(part IN LISTS parts)
  get_target_property(sources firn_${part} SOURCES)
  get_target_property(folder firn_${part} SOURCE_DIR)
  cmake_path(RELATIVE_PATH folder BASE_DIRECTORY ${PROJECT_SOURCE_DIR}/src)
  list(TRANSFORM sources PREPEND ${folder}/)
  list(JOIN sources " " line)
  string(APPEND lines "${line}\n")
endforeach()
file(GENERATE OUTPUT sources.txt CONTENT "${lines}")

set(environment
  FIRN_LIB_DIR=${PROJECT_BINARY_DIR} LD_LIBRARY_PATH=${PROJECT_BINARY_DIR}
  FIRN_SOURCE_LIST=${CMAKE_CURRENT_BINARY_DIR}/sources.txt FIRN_FEATURES=${features}
  CARGO_TARGET_DIR=${CMAKE_CURRENT_BINARY_DIR}/target CARGO_INCREMENTAL=0
  CARGO_PROFILE_DEV_DEBUG=line-tables-only "RUSTFLAGS=${flags}" "RUSTDOCFLAGS=${flags}"
  RUST_BACKTRACE=0 RUSTC_BOOTSTRAP=1)  # Only then does rustdoc check the codes of compile_fail.
set_property(GLOBAL PROPERTY FIRN_RUST_ENVIRONMENT ${environment})  # For tests/released.
firn_python_test(rust_client quick PYTEST tests/crate_test.py ENVIRONMENT ${environment})
firn_python_test(compat.rust extended PYTEST ../../tests/compat/rust_programs_test.py
  ENVIRONMENT ${environment})
