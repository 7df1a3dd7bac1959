# SPDX-License-Identifier: Apache-2.0
# Debian packages, built with CPack by `./dev package`: firn (program and service), libfirn0.7
# (shared library), libfirn-s3-0.7 (buckets), libfirn-client0.7 (clusters), libfirn-dev (development
# files) and firn-leveldb (LevelDB compatibility).
set(FIRN_MAINTAINER "Firn maintainers <maintainers@firn.example>" CACHE STRING
  "Who answers for the packages: a name and an address")
set(packaging ${PROJECT_SOURCE_DIR}/packaging)
set(library_package libfirn${FIRN_COMPATIBLE_VERSION})
set(s3_package libfirn-s3-${FIRN_COMPATIBLE_VERSION})
set(client_package libfirn-client${FIRN_COMPATIBLE_VERSION})

# Only the package installs the service; `cmake --install` does not touch system directories.
install(FILES ${packaging}/firn.service DESTINATION lib/systemd/system
  COMPONENT service EXCLUDE_FROM_ALL)
install(FILES ${packaging}/debian/lintian-overrides DESTINATION share/lintian/overrides
  RENAME firn COMPONENT service EXCLUDE_FROM_ALL)
install(DIRECTORY DESTINATION /var/lib/firn COMPONENT service EXCLUDE_FROM_ALL)
install(CODE "execute_process(COMMAND \"${FIRN_PYTHON}\" -B \"${packaging}/settings_file.py\"
    \"$<TARGET_FILE:firn_cli>\" \"\$ENV{DESTDIR}/etc/firn/firn.toml\" COMMAND_ERROR_IS_FATAL ANY)"
  COMPONENT service EXCLUDE_FROM_ALL)

# firn_package_documents(COMPONENT PACKAGE OTHERS…): installs a package's copyright and changelog.
# OTHERS are packages whose code is compiled in.
function(firn_package_documents component package)
  install(CODE "execute_process(COMMAND \"${FIRN_PYTHON}\" -B \"${packaging}/package_documents.py\"
      \"\$ENV{DESTDIR}/usr/share/doc\" ${package} ${PROJECT_VERSION} \"${FIRN_MAINTAINER}\" ${ARGN}
      COMMAND_ERROR_IS_FATAL ANY)"
    COMPONENT ${component} EXCLUDE_FROM_ALL)
endfunction()
if(NOT LLHTTP_LIBRARY)
  set(llhttp_sources node-llhttp)
endif()
firn_package_documents(service firn libxxhash-dev libcli11-dev nlohmann-json3-dev
  libtomlplusplus-dev libasio-dev ${llhttp_sources} libsimdjson-dev libprotozero-dev)
firn_package_documents(library ${library_package} libxxhash-dev)
firn_package_documents(s3 ${s3_package} libxxhash-dev nlohmann-json3-dev)
firn_package_documents(client ${client_package} libxxhash-dev libprotozero-dev)
firn_package_documents(development libfirn-dev libxxhash-dev nlohmann-json3-dev libprotozero-dev)
if(TARGET firn_leveldb)
  firn_package_documents(leveldb firn-leveldb libxxhash-dev libleveldb-dev)
  set(leveldb_component leveldb)
endif()

set(CPACK_GENERATOR DEB)
set(CPACK_PACKAGE_CONTACT "${FIRN_MAINTAINER}")
set(CPACK_PACKAGE_DESCRIPTION_SUMMARY "")  # Each package has its own.
set(CPACK_STRIP_FILES ON)
set(CPACK_DEB_COMPONENT_INSTALL ON)
set(CPACK_COMPONENTS_ALL program service library s3 client development ${leveldb_component})
set(CPACK_COMPONENT_PROGRAM_GROUP node)
set(CPACK_COMPONENT_SERVICE_GROUP node)

set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_DEBIAN_COMPRESSION_TYPE xz)
set(CPACK_DEBIAN_PACKAGE_CONTROL_STRICT_PERMISSION ON)

set(CPACK_DEBIAN_NODE_PACKAGE_NAME firn)
set(CPACK_DEBIAN_NODE_PACKAGE_SECTION database)
set(CPACK_DEBIAN_NODE_PACKAGE_SHLIBDEPS ON)
set(CPACK_DEBIAN_NODE_PACKAGE_DEPENDS "adduser, debconf (>= 0.5) | debconf-2.0")
set(CPACK_DEBIAN_NODE_PACKAGE_RECOMMENDS ca-certificates)
set(CPACK_DEBIAN_NODE_PACKAGE_CONTROL_EXTRA ${packaging}/debian/conffiles
  ${packaging}/debian/postinst ${packaging}/debian/prerm ${packaging}/debian/postrm
  ${packaging}/debian/templates)
set(CPACK_DEBIAN_NODE_DESCRIPTION "ordered key-value store
Firn stores sorted keys in a log-structured merge tree. This package contains
a gRPC server with Raft replication, its command-line client, and tools for
database files. The systemd service is not started automatically.")

set(CPACK_DEBIAN_LIBRARY_PACKAGE_NAME ${library_package})
set(CPACK_DEBIAN_LIBRARY_PACKAGE_SECTION libs)
set(CPACK_DEBIAN_LIBRARY_PACKAGE_CONTROL_EXTRA ${packaging}/debian/triggers)
set(CPACK_DEBIAN_LIBRARY_PACKAGE_SHLIBDEPS ON)
set(CPACK_DEBIAN_PACKAGE_GENERATE_SHLIBS ON)
set(CPACK_DEBIAN_PACKAGE_GENERATE_SHLIBS_POLICY ">=")
set(CPACK_DEBIAN_LIBRARY_DESCRIPTION "ordered key-value store, shared library
Firn stores sorted keys in a log-structured merge tree. This package contains
the shared library, for programs that embed it.")

set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS_PRIVATE_DIRS ${PROJECT_BINARY_DIR})  # Has libfirn.so.
foreach(component S3 CLIENT)
  set(CPACK_DEBIAN_${component}_PACKAGE_SECTION libs)
  set(CPACK_DEBIAN_${component}_PACKAGE_CONTROL_EXTRA ${packaging}/debian/triggers)
  set(CPACK_DEBIAN_${component}_PACKAGE_SHLIBDEPS ON)
  set(CPACK_DEBIAN_${component}_PACKAGE_DEPENDS "${library_package} (= ${PROJECT_VERSION})")
  set(CPACK_DEBIAN_${component}_PACKAGE_RECOMMENDS ca-certificates)
endforeach()

set(CPACK_DEBIAN_S3_PACKAGE_NAME ${s3_package})
set(CPACK_DEBIAN_S3_DESCRIPTION "ordered key-value store, library for S3 buckets
Firn stores sorted keys in a log-structured merge tree. This package contains
the shared library that keeps an archive in an S3-compatible bucket, and
encrypts it.")

set(CPACK_DEBIAN_CLIENT_PACKAGE_NAME ${client_package})
set(CPACK_DEBIAN_CLIENT_DESCRIPTION "ordered key-value store, client library
Firn stores sorted keys in a log-structured merge tree. This package contains
the shared library that lets a program open a cluster in place of a directory.")

set(CPACK_DEBIAN_DEVELOPMENT_PACKAGE_NAME libfirn-dev)
set(CPACK_DEBIAN_DEVELOPMENT_PACKAGE_SECTION libdevel)
string(JOIN ", " CPACK_DEBIAN_DEVELOPMENT_PACKAGE_DEPENDS
  "${library_package} (= ${PROJECT_VERSION})" "${s3_package} (= ${PROJECT_VERSION})"
  "${client_package} (= ${PROJECT_VERSION})"
  liblz4-dev libzstd-dev "libcurl4-openssl-dev | libcurl-dev" libexpat1-dev libnghttp2-dev libssl-dev)
set(CPACK_DEBIAN_DEVELOPMENT_DESCRIPTION "ordered key-value store, development files
Firn stores sorted keys in a log-structured merge tree. This package contains
the headers, the static library, and the CMake and pkg-config files.")

set(CPACK_DEBIAN_LEVELDB_PACKAGE_NAME firn-leveldb)
set(CPACK_DEBIAN_LEVELDB_PACKAGE_SECTION libs)
set(CPACK_DEBIAN_LEVELDB_PACKAGE_SHLIBDEPS ON)
set(CPACK_DEBIAN_LEVELDB_DESCRIPTION "ordered key-value store, LevelDB compatibility library
This library lets programs that were built for LevelDB use Firn without
recompiling: LD_PRELOAD=libfirn-leveldb.so PROGRAM.")
include(CPack)
