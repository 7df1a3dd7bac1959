# SPDX-License-Identifier: Apache-2.0
# libfirn for embedders: the engine's parts as one static and one shared library, firn::firn and
# firn::firn_shared.

set(FIRN_ENGINE_PARTS base env format wal memtable sstable stores ${FIRN_DB_PARTS} ${FIRN_ARCHIVE_PARTS} c)
foreach(part IN LISTS FIRN_ENGINE_PARTS)
  list(APPEND FIRN_ENGINE_OBJECTS $<TARGET_OBJECTS:firn_${part}>)
endforeach()
file(GLOB FIRN_PUBLIC_HEADERS CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/include/firn/*.h)

if(FIRN_WHOLE_LIBRARY)
  set(FIRN_WHOLE_OBJECT ${PROJECT_BINARY_DIR}/firn.o)
  firn_optimize_whole(${FIRN_WHOLE_OBJECT} ${FIRN_ENGINE_OBJECTS})
  foreach(part IN LISTS FIRN_ENGINE_PARTS)  # Unlike Ninja, Make finds no rules in other folders.
    add_dependencies(firn_whole_object firn_${part})
  endforeach()
  set(FIRN_ENGINE_OBJECTS ${FIRN_WHOLE_OBJECT})
endif()

# The SONAME names the oldest release whose programs can load this library. It changes only with a
# break of the ABI, which tests/compat/abi_test.py detects.
set(FIRN_COMPATIBLE_VERSION 0.7)

# firn_limit_exports(TARGET MAP): TARGET exports only what the version script MAP lists. A shared
# library has no undefined symbol, while a module leaves its interpreter's symbols undefined.
# Apple's linker takes no such script: it gets a module's few names, and visibility decides for a library.
function(firn_limit_exports target map)
  get_target_property(type ${target} TYPE)
  if(APPLE)
    if(type STREQUAL MODULE_LIBRARY)
      set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${map})
      file(READ ${map} script)
      string(REGEX MATCH "global:(.*)local:" script "${script}")
      string(REGEX MATCHALL "[A-Za-z0-9_]+" exports "${CMAKE_MATCH_1}")
      list(TRANSFORM exports PREPEND LINKER:-exported_symbol,_)
      target_link_options(${target} PRIVATE ${exports} LINKER:-undefined,dynamic_lookup)
    endif()
    return()
  endif()
  target_link_options(${target} PRIVATE -Wl,--version-script=${map})
  set_target_properties(${target} PROPERTIES LINK_DEPENDS ${map})
  # Sanitized libraries leave the sanitizer's own symbols to the program.
  if(type STREQUAL SHARED_LIBRARY AND NOT FIRN_SANITIZE)
    target_link_options(${target} PRIVATE -Wl,--no-undefined)
  endif()
endfunction()

function(firn_library name kind)
  add_library(${name} ${kind} ${FIRN_ENGINE_OBJECTS})
  add_library(firn::${name} ALIAS ${name})
  set_target_properties(${name} PROPERTIES
    OUTPUT_NAME firn LINKER_LANGUAGE CXX EXPORT_NAME ${name}
    VERSION ${PROJECT_VERSION} SOVERSION ${FIRN_COMPATIBLE_VERSION})
  if(TARGET firn_whole_object)
    add_dependencies(${name} firn_whole_object)
    firn_disable_lto(${name})
  endif()
  target_compile_features(${name} INTERFACE cxx_std_20)
  target_include_directories(${name} INTERFACE $<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}/include>)
  target_link_libraries(${name} PRIVATE PkgConfig::lz4 PkgConfig::zstd Threads::Threads
    $<BUILD_INTERFACE:firn_build_flags>)
endfunction()

firn_library(firn STATIC)
target_sources(firn PUBLIC FILE_SET HEADERS
  BASE_DIRS ${PROJECT_SOURCE_DIR}/include FILES ${FIRN_PUBLIC_HEADERS})
set_target_properties(firn PROPERTIES VERIFY_INTERFACE_HEADER_SETS ON)  # As in firn_part.
if(NOT APPLE)  # macOS has neither objcopy nor programs built for those older headers.
  add_custom_command(TARGET firn POST_BUILD
    COMMAND sh ${PROJECT_SOURCE_DIR}/cmake/rename_members.sh ${CMAKE_OBJCOPY} $<TARGET_FILE:firn>
      ${FIRN_ENGINE_OBJECTS} COMMAND_EXPAND_LISTS VERBATIM)
endif()
firn_library(firn_shared SHARED)
firn_limit_exports(firn_shared ${PROJECT_SOURCE_DIR}/cmake/firn.map)
