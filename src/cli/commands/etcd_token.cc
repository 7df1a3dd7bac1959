// SPDX-License-Identifier: Apache-2.0
//
// `firn etcd token` prints an auth token.
#include <cstdio>

#include "cli/command_line.h"
#include "cli/commands/commands.h"
#include "cli/etcd_connection.h"

namespace firn::cli {

void AddEtcdTokenCommand(const Command& parent) {
  const Command token = parent.Add("token", "Log in and print an auth token");
  RunConnected(token, [](EtcdConnection& connection) {
    std::puts(connection.token().c_str());
    return kOk;
  });
  token.app().get_option("--user")->required();
}

}  // namespace firn::cli
