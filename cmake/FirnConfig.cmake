# SPDX-License-Identifier: Apache-2.0
# find_package(Firn CONFIG) gives firn::firn (static) and firn::firn_shared.
include(CMakeFindDependencyMacro)
find_dependency(Threads)
# The static library needs lz4 and zstd. If pkg-config cannot find them, leave the search to the
# linker, which affects only programs that link firn::firn.
find_package(PkgConfig QUIET)
foreach(codec lz4 zstd)
  if(PkgConfig_FOUND)
    pkg_check_modules(${codec} QUIET IMPORTED_TARGET lib${codec})
  endif()
  if(NOT TARGET PkgConfig::${codec})
    add_library(PkgConfig::${codec} INTERFACE IMPORTED)
    target_link_libraries(PkgConfig::${codec} INTERFACE ${codec})
  endif()
endforeach()
include("${CMAKE_CURRENT_LIST_DIR}/FirnTargets.cmake")
