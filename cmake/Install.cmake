# SPDX-License-Identifier: Apache-2.0
# Install rules: the library with its CMake package and pkg-config file and, if built, the program
# with man pages, shell completion, and the protos of firn.v1 with their examples. Components map to
# the packages in cmake/Packages.cmake.
include(GNUInstallDirs)
include(CMakePackageConfigHelpers)

install(TARGETS firn firn_shared EXPORT FirnTargets
  ARCHIVE DESTINATION ${CMAKE_INSTALL_LIBDIR} COMPONENT development
  LIBRARY DESTINATION ${CMAKE_INSTALL_LIBDIR} COMPONENT library NAMELINK_COMPONENT development
  INCLUDES DESTINATION ${CMAKE_INSTALL_INCLUDEDIR}
  FILE_SET HEADERS DESTINATION ${CMAKE_INSTALL_INCLUDEDIR} COMPONENT development)
if(TARGET firn_cli)
  install(TARGETS firn_cli RUNTIME DESTINATION bin COMPONENT program)
  install(DIRECTORY ${PROJECT_SOURCE_DIR}/proto/firn DESTINATION share/firn/proto COMPONENT program)
  install(DIRECTORY ${PROJECT_SOURCE_DIR}/examples DESTINATION share/firn COMPONENT program)
  find_program(FIRN_PYTHON python3 REQUIRED)
  # Generate man pages and completions from the installed program's help.
  install(CODE "set(prefix \"\$ENV{DESTDIR}\${CMAKE_INSTALL_PREFIX}\")
    set(emulator [[${CMAKE_CROSSCOMPILING_EMULATOR}]])
    execute_process(COMMAND \"${FIRN_PYTHON}\" -B \"${PROJECT_SOURCE_DIR}/packaging/help_files.py\"
      \${emulator} \"\${prefix}/bin/firn\" ${PROJECT_VERSION} \"\${prefix}/share\" COMMAND_ERROR_IS_FATAL ANY)"
    COMPONENT program)
endif()

set(FIRN_PACKAGE_DIR ${CMAKE_INSTALL_LIBDIR}/cmake/Firn)
install(EXPORT FirnTargets NAMESPACE firn:: DESTINATION ${FIRN_PACKAGE_DIR}
  COMPONENT development)
# Programs keep compiling, so this release also satisfies a request for an earlier one.
write_basic_package_version_file(FirnConfigVersion.cmake COMPATIBILITY SameMajorVersion)
install(FILES ${PROJECT_SOURCE_DIR}/cmake/FirnConfig.cmake
  ${CMAKE_CURRENT_BINARY_DIR}/FirnConfigVersion.cmake DESTINATION ${FIRN_PACKAGE_DIR}
  COMPONENT development)

# Paths are relative to firn.pc, so that the installed tree is relocatable.
if(IS_ABSOLUTE "${CMAKE_INSTALL_LIBDIR}")
  set(FIRN_PC_PREFIX ${CMAKE_INSTALL_PREFIX})
else()
  file(RELATIVE_PATH up /prefix/${CMAKE_INSTALL_LIBDIR}/pkgconfig /prefix)
  set(FIRN_PC_PREFIX "\${pcfiledir}/${up}")
endif()
foreach(folder LIBDIR INCLUDEDIR)
  set(FIRN_PC_${folder} "\${prefix}")
  cmake_path(APPEND FIRN_PC_${folder} "${CMAKE_INSTALL_${folder}}")  # An absolute path wins.
endforeach()
# Name the codecs as linker flags, because required packages would have to be installed for the
# shared library too. Omit the linker's default directories.
foreach(folder IN LISTS lz4_LIBRARY_DIRS zstd_LIBRARY_DIRS)
  file(REAL_PATH "${folder}" folder)
  if(NOT folder IN_LIST CMAKE_CXX_IMPLICIT_LINK_DIRECTORIES)
    string(APPEND FIRN_PC_CODECS "-L${folder} ")
  endif()
endforeach()
string(APPEND FIRN_PC_CODECS "-llz4 -lzstd")
configure_file(cmake/firn.pc.in firn.pc @ONLY)
install(FILES ${CMAKE_CURRENT_BINARY_DIR}/firn.pc
  DESTINATION ${CMAKE_INSTALL_LIBDIR}/pkgconfig COMPONENT development)

# A program uses no symbol of libfirn_client, so the linker would drop it. The flags are one word,
# because pkg-config and the build systems that call it reorder words and remove repeated ones.
if(APPLE)
  set(FIRN_PC_KEEP_CLIENT -Wl,-u,_firn_client_enable)
  set(FIRN_PC_ICONV " -liconv")  # Other systems have iconv in their C library.
else()
  string(JOIN , FIRN_PC_KEEP_CLIENT -Wl -u firn_client_enable
    "-L\${libdir}" --push-state --no-as-needed -lfirn_client --pop-state)
endif()

# The optional libraries. Each shared one is a component of its own.
foreach(title S3 Client)
  string(TOLOWER ${title} name)
  if(NOT TARGET firn_${name}_static)
    continue()
  endif()
  install(TARGETS firn_${name}_static firn_${name}_shared EXPORT Firn${title}Targets
    ARCHIVE DESTINATION ${CMAKE_INSTALL_LIBDIR} COMPONENT development
    LIBRARY DESTINATION ${CMAKE_INSTALL_LIBDIR} COMPONENT ${name} NAMELINK_COMPONENT development)
  if(NOT CMAKE_INSTALL_PREFIX STREQUAL /usr)  # A program may link it without libfirn.so.
    set_target_properties(firn_${name}_shared PROPERTIES INSTALL_RPATH $ORIGIN)
  endif()
  install(EXPORT Firn${title}Targets NAMESPACE firn:: DESTINATION ${FIRN_PACKAGE_DIR}
    COMPONENT development)
  configure_file(cmake/firn-${name}.pc.in firn-${name}.pc @ONLY)
  install(FILES ${CMAKE_CURRENT_BINARY_DIR}/firn-${name}.pc
    DESTINATION ${CMAKE_INSTALL_LIBDIR}/pkgconfig COMPONENT development)
endforeach()
