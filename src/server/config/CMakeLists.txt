# SPDX-License-Identifier: Apache-2.0
# The settings of a node, from flags, variables and a file.
find_package(tomlplusplus REQUIRED)  # A library, or only headers, as the system packages it.
firn_part(server_config
  SOURCES config_loader.cc config_validation.cc exposed_ports.cc setting_options.cc
    setting_values.cc settings.cc
  USES db db_tree replica_types rpc s3 net tls env base)
target_link_libraries(firn_server_config PRIVATE tomlplusplus::tomlplusplus)
