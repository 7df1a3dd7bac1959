# SPDX-License-Identifier: Apache-2.0
# libfirn_client for embedders: firn::client and firn::client_shared, which bring in the matching
# libfirn. The server needs its parts. Otherwise it is built if its dependencies are installed.
set(FIRN_CLIENT AUTO CACHE STRING "Build libfirn_client, which opens clusters: ON, OFF or AUTO")
if(NOT FIRN_SERVER AND NOT FIRN_CLIENT)
  return()
endif()

pkg_check_modules(nghttp2 QUIET IMPORTED_TARGET libnghttp2)
pkg_check_modules(ssl QUIET IMPORTED_TARGET libssl>=1.1.1)
pkg_check_modules(crypto QUIET IMPORTED_TARGET libcrypto>=1.1.1)
find_path(PROTOZERO_INCLUDE_DIR protozero/pbf_reader.hpp)
set(missing "")
if(NOT nghttp2_FOUND)
  list(APPEND missing libnghttp2-dev)
endif()
if(NOT ssl_FOUND OR NOT crypto_FOUND)
  list(APPEND missing libssl-dev)
endif()
if(NOT PROTOZERO_INCLUDE_DIR)
  list(APPEND missing libprotozero-dev)
endif()
list(JOIN missing " and " packages)
if(missing AND NOT FIRN_SERVER AND FIRN_CLIENT STREQUAL AUTO)
  message(STATUS "Firn is built without libfirn_client, which needs ${packages}")
  return()
elseif(missing)
  message(FATAL_ERROR "libfirn_client needs ${packages}")
endif()

set(FIRN_CLIENT_OBJECTS "")
foreach(part calls http2 database)
  add_subdirectory(src/client/${part})
  firn_disable_lto(firn_client_${part})  # The installed static library must hold machine code.
  list(APPEND FIRN_CLIENT_OBJECTS $<TARGET_OBJECTS:firn_client_${part}>)
endforeach()

function(firn_client_library target name kind)
  add_library(${target} ${kind} ${FIRN_CLIENT_OBJECTS})
  add_library(firn::${name} ALIAS ${target})
  set_target_properties(${target} PROPERTIES
    OUTPUT_NAME firn_client LINKER_LANGUAGE CXX EXPORT_NAME ${name}
    VERSION ${PROJECT_VERSION} SOVERSION ${FIRN_COMPATIBLE_VERSION})
  target_link_libraries(${target} PRIVATE PkgConfig::nghttp2 PkgConfig::ssl PkgConfig::crypto
    $<$<PLATFORM_ID:Darwin>:iconv> $<BUILD_INTERFACE:firn_build_flags>)
  # The library registers itself when it is loaded, and a program uses none of its symbols.
  target_link_options(${target} INTERFACE LINKER:-u,$<$<PLATFORM_ID:Darwin>:_>firn_client_enable)
endfunction()

firn_client_library(firn_client_static client STATIC)
target_link_libraries(firn_client_static PUBLIC firn)

# libfirn.so hides its utilities, so this library has copies of those that it uses.
firn_client_library(firn_client_shared client_shared SHARED)
target_link_libraries(firn_client_shared PUBLIC firn_shared PRIVATE firn_env)
firn_limit_exports(firn_client_shared ${PROJECT_SOURCE_DIR}/cmake/firn_client.map)
if(NOT APPLE)  # With --as-needed, -u does not keep a shared library.
  target_link_options(firn_client_shared PRIVATE -Wl,--as-needed INTERFACE
    LINKER:--push-state,--no-as-needed,$<TARGET_LINKER_FILE:firn::client_shared>,--pop-state)
endif()
