# SPDX-License-Identifier: Apache-2.0
# find_package(Firn CONFIG) gives firn::firn (static) and firn::firn_shared, and firn::s3 and
# firn::s3_shared if they were built.
include(CMakeFindDependencyMacro)
find_dependency(Threads)
# The static libraries need these. If pkg-config cannot find one, leave the search to the linker,
# which affects only programs that link a static library.
find_package(PkgConfig QUIET)
foreach(firn_package liblz4 libzstd libcurl expat libcrypto)
  string(REGEX REPLACE "^lib" "" firn_library ${firn_package})
  if(PkgConfig_FOUND)
    pkg_check_modules(${firn_library} QUIET IMPORTED_TARGET ${firn_package})
  endif()
  if(NOT TARGET PkgConfig::${firn_library})
    add_library(PkgConfig::${firn_library} INTERFACE IMPORTED)
    target_link_libraries(PkgConfig::${firn_library} INTERFACE ${firn_library})
  endif()
endforeach()
include("${CMAKE_CURRENT_LIST_DIR}/FirnTargets.cmake")
# The shared library for buckets is a component of its own, which an installation may leave out.
if(EXISTS "${CMAKE_CURRENT_LIST_DIR}/../../libfirn_s3.so")
  include("${CMAKE_CURRENT_LIST_DIR}/FirnS3Targets.cmake" OPTIONAL)
endif()
