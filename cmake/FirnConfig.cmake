# SPDX-License-Identifier: Apache-2.0
# find_package(Firn CONFIG) gives firn::firn (static) and firn::firn_shared. If they were built, it
# also gives firn::s3, firn::s3_shared, firn::client and firn::client_shared.
include(CMakeFindDependencyMacro)
find_dependency(Threads)
# The static libraries need these. If pkg-config cannot find one, leave the search to the linker,
# which affects only programs that link a static library.
find_package(PkgConfig QUIET)
foreach(firn_package liblz4 libzstd libcurl expat libcrypto libssl libnghttp2)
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
# Each optional shared library is a component of its own, which an installation may leave out.
foreach(firn_title S3 Client)
  string(TOLOWER libfirn_${firn_title} firn_library)
  if(EXISTS "${CMAKE_CURRENT_LIST_DIR}/../../${firn_library}${CMAKE_SHARED_LIBRARY_SUFFIX}")
    include("${CMAKE_CURRENT_LIST_DIR}/Firn${firn_title}Targets.cmake" OPTIONAL)
  endif()
endforeach()
