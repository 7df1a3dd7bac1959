# SPDX-License-Identifier: Apache-2.0
pkg_check_modules(spdlog REQUIRED IMPORTED_TARGET spdlog)
firn_part(support
  SOURCES log.cc worker_pool.cc
  USES env base LINKS PkgConfig::spdlog)
