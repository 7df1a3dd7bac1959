# SPDX-License-Identifier: Apache-2.0
# Decides how the library is optimised at link time, given the settings of the user or of the
# surrounding project. It sets at most one of:
#
#   FIRN_WHOLE_LIBRARY     Library.cmake optimises the library once, and libfirn.a has machine code.
#   FIRN_BYTECODE_LIBRARY  libfirn.a has the compiler's bytecode, which the program's link optimises.
set(FIRN_WHOLE_LIBRARY OFF)
set(FIRN_BYTECODE_LIBRARY OFF)

get_directory_property(user_flags COMPILE_OPTIONS)
list(APPEND user_flags ${CMAKE_CXX_FLAGS})
foreach(configuration IN LISTS CMAKE_BUILD_TYPE CMAKE_CONFIGURATION_TYPES)
  string(TOUPPER ${configuration} configuration)
  list(APPEND user_flags ${CMAKE_CXX_FLAGS_${configuration}})
  if(CMAKE_INTERPROCEDURAL_OPTIMIZATION_${configuration})
    list(APPEND user_flags -flto)
  endif()
endforeach()

# Only GCC turns bytecode into a library that can be installed. It adds a sanitizer's checks in that
# step, which lacks the user's flags.
if(CMAKE_CXX_COMPILER_ID STREQUAL GNU AND NOT FIRN_SANITIZE AND NOT user_flags MATCHES -fsanitize=)
  set(FIRN_WHOLE_LIBRARY "${CMAKE_INTERPROCEDURAL_OPTIMIZATION}")
elseif(FIRN_INSTALL)
  set(CMAKE_INTERPROCEDURAL_OPTIMIZATION OFF)
endif()
if(NOT FIRN_WHOLE_LIBRARY AND (CMAKE_INTERPROCEDURAL_OPTIMIZATION OR user_flags MATCHES -flto))
  set(FIRN_BYTECODE_LIBRARY ON)
endif()
