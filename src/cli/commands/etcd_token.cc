// SPDX-License-Identifier: Apache-2.0
//
// `firn etcd token` prints an auth token.
#include <cstdio>

#include "cli/commands/commands.h"
#include "cli/common/command_line.h"
#include "cli/store/etcd_command.h"

namespace firn::cli {

void AddEtcdTokenCommand(const Command& parent) {
  const Command token = parent.Add(
      "token", "Log in and print an auth token",
      R"(The token expires once it is idle for the nodes' etcd-token-ttl. Give a scheduled job a client
certificate instead, or a URL with a password in FIRN_ENDPOINTS.)");
  RunLoggedIn(
      token, std::chrono::seconds(30),
      [](EtcdConnection& connection) -> Result<int> {
        const Reply<std::string> fresh = connection.FreshToken();
        if (!fresh) {
          return AsError(fresh.error());
        }
        if (fresh->empty()) {
          return Error{ErrorCode::kInvalidArgument,
                       "the cluster has no users enabled, so it issues no token"};
        }
        std::puts(fresh->c_str());
        return kOk;
      },
      UserFlag::kRequired);
}

}  // namespace firn::cli
