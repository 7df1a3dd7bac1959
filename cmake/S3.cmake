# SPDX-License-Identifier: Apache-2.0
# libfirn_s3 for embedders: firn::s3 and firn::s3_shared, which bring in the matching libfirn. The
# server needs it. Otherwise it is built if its dependencies are installed.

# firn_link_stores(TARGET): lets a language's package open stores (clients/open_store.h) and clusters.
function(firn_link_stores target)
  target_include_directories(${target} PRIVATE ${PROJECT_SOURCE_DIR}/clients)
  if(TARGET firn_s3_static)
    target_compile_definitions(${target} PRIVATE FIRN_HAS_S3)
    target_link_libraries(${target} PRIVATE firn_s3_static)
  endif()
  target_link_libraries(${target} PRIVATE $<TARGET_NAME_IF_EXISTS:firn_client_static>)
endfunction()

# Buckets work without OpenSSL. Tests encrypt without buckets.
if(FIRN_SERVER OR (FIRN_TESTS AND NOT CMAKE_CROSSCOMPILING))
  pkg_check_modules(crypto REQUIRED IMPORTED_TARGET libcrypto)
elseif(NOT DEFINED FIRN_S3 OR FIRN_S3 OR FIRN_TESTS)
  pkg_check_modules(crypto QUIET IMPORTED_TARGET libcrypto>=1.1.1)
else()
  return()
endif()
set(FIRN_CRYPTO "")
set(FIRN_PC_CRYPTO "")
if(crypto_FOUND)
  set(FIRN_CRYPTO PkgConfig::crypto)
  set(FIRN_PC_CRYPTO -lcrypto)
else()
  message(STATUS "Firn is built without encrypted archives, which need libssl-dev")
endif()
add_subdirectory(src/archive/encryption)

pkg_check_modules(curl QUIET IMPORTED_TARGET libcurl>=7.88)
pkg_check_modules(expat QUIET IMPORTED_TARGET expat)
find_package(nlohmann_json QUIET)
set(missing "")
if(NOT curl_FOUND)
  list(APPEND missing "libcurl4-openssl-dev (7.88 or later)")
endif()
if(NOT expat_FOUND)
  list(APPEND missing libexpat1-dev)
endif()
if(NOT nlohmann_json_FOUND)
  list(APPEND missing nlohmann-json3-dev)
endif()
set(FIRN_S3 AUTO CACHE STRING "Build libfirn_s3, the object store in a bucket: ON, OFF or AUTO")
list(JOIN missing " and " packages)
if(NOT FIRN_SERVER AND NOT FIRN_S3)
  return()
elseif(missing AND NOT FIRN_SERVER AND FIRN_S3 STREQUAL AUTO)
  message(STATUS "Firn is built without libfirn_s3, which needs ${packages}")
  return()
elseif(missing)
  message(FATAL_ERROR "libfirn_s3 needs ${packages}")
endif()
add_subdirectory(src/archive/s3)

function(firn_s3_library target name kind)
  add_library(${target} ${kind} $<TARGET_OBJECTS:firn_s3> $<TARGET_OBJECTS:firn_c_s3>
    $<TARGET_OBJECTS:firn_encryption>)
  add_library(firn::${name} ALIAS ${target})
  set_target_properties(${target} PROPERTIES
    OUTPUT_NAME firn_s3 LINKER_LANGUAGE CXX EXPORT_NAME ${name}
    VERSION ${PROJECT_VERSION} SOVERSION ${FIRN_COMPATIBLE_VERSION})
  target_link_libraries(${target} PRIVATE PkgConfig::curl PkgConfig::expat ${FIRN_CRYPTO}
    $<$<PLATFORM_ID:Darwin>:iconv> $<BUILD_INTERFACE:firn_build_flags>)
endfunction()

firn_s3_library(firn_s3_static s3 STATIC)
target_link_libraries(firn_s3_static PUBLIC firn)

# libfirn.so hides its utilities, so this library has copies of those that it uses.
firn_s3_library(firn_s3_shared s3_shared SHARED)
target_link_libraries(firn_s3_shared PUBLIC firn_shared PRIVATE firn_env)
target_link_options(firn_s3_shared PRIVATE $<$<NOT:$<PLATFORM_ID:Darwin>>:-Wl,--as-needed>)
firn_limit_exports(firn_s3_shared ${PROJECT_SOURCE_DIR}/cmake/firn_s3.map)
