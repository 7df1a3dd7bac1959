# SPDX-License-Identifier: Apache-2.0
# Tests the crate with this build's shared library. The C++ compiler links the tests, so a sanitizer
# also watches Rust's heap. Cargo builds the crate itself; ./dev lint runs clippy and rustfmt.
separate_arguments(flags UNIX_COMMAND "${CMAKE_EXE_LINKER_FLAGS}")
if(FIRN_SANITIZE)
  list(APPEND flags -fsanitize=${FIRN_SANITIZE})
endif()
list(TRANSFORM flags PREPEND -Clink-arg=)
string(JOIN " " flags -Clinker=${CMAKE_CXX_COMPILER} -Cdefault-linker-libraries ${flags})
firn_python_test(rust_client quick PYTEST tests/crate_test.py ENVIRONMENT
  FIRN_LIB_DIR=${PROJECT_BINARY_DIR} LD_LIBRARY_PATH=${PROJECT_BINARY_DIR}
  CARGO_TARGET_DIR=${CMAKE_CURRENT_BINARY_DIR}/target CARGO_INCREMENTAL=0
  CARGO_PROFILE_DEV_DEBUG=line-tables-only "RUSTFLAGS=${flags}" "RUSTDOCFLAGS=${flags}"
  RUST_BACKTRACE=0 RUSTC_BOOTSTRAP=1)  # Only then does rustdoc check the codes of compile_fail.
