# SPDX-License-Identifier: Apache-2.0
# The HTTP request parser. Some systems ship a library; Debian 12 only ships the sources, in the
# package node-llhttp. It has its own folder because enabling the C compiler would otherwise affect
# the precompiled C++ headers.
find_path(LLHTTP_INCLUDE_DIR llhttp.h PATHS /usr/share/include/llhttp REQUIRED)
find_library(LLHTTP_LIBRARY llhttp)
if(LLHTTP_LIBRARY)
  add_library(llhttp UNKNOWN IMPORTED GLOBAL)
  set_target_properties(llhttp PROPERTIES IMPORTED_LOCATION ${LLHTTP_LIBRARY}
    INTERFACE_INCLUDE_DIRECTORIES ${LLHTTP_INCLUDE_DIR})
else()
  enable_language(C)
  find_path(LLHTTP_SOURCE_DIR llhttp.c PATHS /usr/share/llhttp REQUIRED)
  add_library(llhttp STATIC
    ${LLHTTP_SOURCE_DIR}/api.c ${LLHTTP_SOURCE_DIR}/http.c ${LLHTTP_SOURCE_DIR}/llhttp.c)
  target_include_directories(llhttp SYSTEM PUBLIC ${LLHTTP_INCLUDE_DIR})
  target_compile_definitions(llhttp PRIVATE LLHTTP_STRICT_MODE=1)
  firn_instrument_foreign(llhttp)
  firn_disable_lto(llhttp)  # CXX may name a compiler that cannot read the bytecode of cc.
  set_target_properties(llhttp PROPERTIES UNITY_BUILD OFF COMPILE_WARNING_AS_ERROR OFF)
endif()
