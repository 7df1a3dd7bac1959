# SPDX-License-Identifier: Apache-2.0
# Link-time optimisation (LTO) of the library. LTO objects hold compiler-specific bytecode, which
# other compilers cannot link and which slows every link. With GCC, FIRN_WHOLE_LIBRARY is therefore
# set: LTO runs once, and the libraries hold machine code.

set(FIRN_LTO_PROPERTIES INTERPROCEDURAL_OPTIMIZATION)
foreach(configuration IN LISTS CMAKE_BUILD_TYPE CMAKE_CONFIGURATION_TYPES)
  string(TOUPPER ${configuration} configuration)
  list(APPEND FIRN_LTO_PROPERTIES INTERPROCEDURAL_OPTIMIZATION_${configuration})
endforeach()

set(FIRN_WHOLE_LIBRARY OFF)
foreach(property IN LISTS FIRN_LTO_PROPERTIES)
  if(CMAKE_${property} AND CMAKE_CXX_COMPILER_ID STREQUAL GNU)
    set(FIRN_WHOLE_LIBRARY ON)
  elseif(CMAKE_${property} AND FIRN_INSTALL)
    set(CMAKE_${property} OFF)
  endif()
endforeach()

function(firn_disable_lto target)
  foreach(property IN LISTS FIRN_LTO_PROPERTIES)
    set_target_properties(${target} PROPERTIES ${property} OFF)
  endforeach()
endfunction()

# firn_optimize_whole(OUTPUT OBJECT…): the target firn_whole_object turns the objects into one.
function(firn_optimize_whole output)
  # CMake does not reveal all flags that a surrounding project sets, so an empty object records them.
  file(CONFIGURE OUTPUT flags_probe.cc CONTENT "")
  add_library(firn_flags_probe OBJECT ${CMAKE_CURRENT_BINARY_DIR}/flags_probe.cc)
  target_link_libraries(firn_flags_probe PRIVATE firn_build_flags)
  set_target_properties(firn_flags_probe PROPERTIES UNITY_BUILD OFF)
  # A source's options follow all others.
  set_source_files_properties(${CMAKE_CURRENT_BINARY_DIR}/flags_probe.cc PROPERTIES
    COMPILE_OPTIONS "-frecord-gcc-switches;-fno-lto")

  set(script ${PROJECT_SOURCE_DIR}/cmake/optimize_whole.sh)
  add_custom_command(OUTPUT ${output}
    COMMAND sh ${script} $<TARGET_OBJECTS:firn_flags_probe> ${output}
      ${CMAKE_CXX_LINKER_LAUNCHER} ${CMAKE_CXX_COMPILER} ${ARGN}
    DEPENDS ${script} firn_flags_probe $<TARGET_OBJECTS:firn_flags_probe> ${ARGN}
    COMMAND_EXPAND_LISTS VERBATIM COMMENT "Optimising the library as a whole")
  add_custom_target(firn_whole_object DEPENDS ${output})
endfunction()
