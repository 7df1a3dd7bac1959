// SPDX-License-Identifier: Apache-2.0
//
// `firn etcd token` prints an auth token.
#include <cstdio>

#include "cli/commands/commands.h"
#include "cli/common/command_line.h"
#include "cli/store/etcd_command.h"

namespace firn::cli {

void AddEtcdTokenCommand(const Command& parent) {
  const Command token = parent.Add("token", "Log in and print an auth token");
  RunLoggedIn(token, std::chrono::seconds(30), [](EtcdConnection& connection) {
    std::puts(connection.token().c_str());
    return kOk;
  });
  token.argument("--user").Required();
}

}  // namespace firn::cli
