# SPDX-License-Identifier: Apache-2.0
# FIRN_PYTHON runs tests, benchmarks and install steps. ./dev makes build/python, which has the
# packages that tests import.
find_program(FIRN_PYTHON python3 HINTS ${PROJECT_SOURCE_DIR}/build/python/bin)

# firn_find_pybind11(): sets pybind11_DIR to that of FIRN_PYTHON's package, if it has one.
function(firn_find_pybind11)
  execute_process(COMMAND ${FIRN_PYTHON} -m pybind11 --cmakedir
    OUTPUT_VARIABLE pybind11_DIR OUTPUT_STRIP_TRAILING_WHITESPACE ERROR_QUIET)
  return(PROPAGATE pybind11_DIR)
endfunction()
