# SPDX-License-Identifier: Apache-2.0
# libfirn for embedders: the engine's parts as one static and one shared library, firn::firn and
# firn::firn_shared.

set(FIRN_ENGINE_PARTS base env format wal memtable sstable stores version compaction db archive c)
foreach(part IN LISTS FIRN_ENGINE_PARTS)
  list(APPEND FIRN_ENGINE_OBJECTS $<TARGET_OBJECTS:firn_${part}>)
endforeach()
file(GLOB FIRN_PUBLIC_HEADERS CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/include/firn/*.h)

if(FIRN_WHOLE_LIBRARY)
  # LTO objects hold compiler-specific bytecode, which other compilers cannot link and which slows
  # every link. So run LTO once here and ship machine code. Use one partition, because several would
  # need symbol names that may collide with the application's, and GCC 12 crashes on them.
  set(FIRN_WHOLE_OBJECT ${PROJECT_BINARY_DIR}/firn.o)
  add_custom_command(OUTPUT ${FIRN_WHOLE_OBJECT}
    COMMAND ${CMAKE_CXX_LINKER_LAUNCHER} ${CMAKE_CXX_COMPILER} -r -flto=auto -flto-partition=one
      -flinker-output=nolto-rel -o ${FIRN_WHOLE_OBJECT}.tmp ${FIRN_ENGINE_OBJECTS}
    # A killed link leaves an empty file, which Make would consider up to date.
    COMMAND ${CMAKE_COMMAND} -E rename ${FIRN_WHOLE_OBJECT}.tmp ${FIRN_WHOLE_OBJECT}
    DEPENDS ${FIRN_ENGINE_OBJECTS} COMMAND_EXPAND_LISTS VERBATIM
    COMMENT "Optimising the library as a whole")
  add_custom_target(firn_whole_object DEPENDS ${FIRN_WHOLE_OBJECT})
  foreach(part IN LISTS FIRN_ENGINE_PARTS)  # Unlike Ninja, Make finds no rules in other folders.
    add_dependencies(firn_whole_object firn_${part})
  endforeach()
  set(FIRN_ENGINE_OBJECTS ${FIRN_WHOLE_OBJECT})
endif()

# The SONAME names the oldest release whose programs can load this library. It changes only with a
# break of the ABI, which tests/compat forbids.
set(FIRN_COMPATIBLE_VERSION 0.2)

function(firn_library name kind)
  add_library(${name} ${kind} ${FIRN_ENGINE_OBJECTS})
  add_library(firn::${name} ALIAS ${name})
  set_target_properties(${name} PROPERTIES
    OUTPUT_NAME firn LINKER_LANGUAGE CXX EXPORT_NAME ${name}
    VERSION ${PROJECT_VERSION} SOVERSION ${FIRN_COMPATIBLE_VERSION})
  if(TARGET firn_whole_object)
    add_dependencies(${name} firn_whole_object)
    set_target_properties(${name} PROPERTIES INTERPROCEDURAL_OPTIMIZATION OFF)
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
# Code that was compiled with older headers has its own copies of the implicit members of Options,
# which skip newer fields. The linker would prefer those, so the static library's get other names.
if(NOT FIRN_BYTECODE_LIBRARY)  # objcopy cannot change bytecode.
  foreach(member C1Ev C2Ev C5Ev C1ERKS0_ C2ERKS0_ C5ERKS0_ C1EOS0_ C2EOS0_ C5EOS0_ aSERKS0_ aSEOS0_)
    list(APPEND FIRN_RENAMINGS --redefine-sym _ZN4firn7Options${member}=_ZN4firn7Options${member}.own)
  endforeach()
  add_custom_command(TARGET firn POST_BUILD
    COMMAND ${CMAKE_OBJCOPY} ${FIRN_RENAMINGS} $<TARGET_FILE:firn> VERBATIM)
endif()
firn_library(firn_shared SHARED)
set(FIRN_EXPORTS ${PROJECT_SOURCE_DIR}/cmake/firn.map)
target_link_options(firn_shared PRIVATE -Wl,--version-script=${FIRN_EXPORTS})
set_target_properties(firn_shared PROPERTIES LINK_DEPENDS ${FIRN_EXPORTS})
# Sanitized libraries leave the sanitizer's own symbols to the program.
if(NOT FIRN_SANITIZE)
  target_link_options(firn_shared PRIVATE -Wl,--no-undefined)
endif()
