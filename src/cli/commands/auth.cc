// SPDX-License-Identifier: Apache-2.0
//
// `firn auth` turns authentication on and off.
#include "base/check.h"
#include "cli/commands/commands.h"
#include "cli/store/etcd_command.h"
#include "etcd/rpc.pb.h"

namespace firn::cli {

void AddAuthCommand(const ClientRoot& root) {
  namespace pb = etcdserverpb;
  const Command auth = root.firn.Add("auth", "Turn authentication on or off", R"(Examples:
  firn user add root; firn user grant root root; firn auth enable
  export FIRN_CLIENT_TOKEN=$(firn etcd token --user root); firn auth disable

Both APIs share users and roles. The node must run with --etcd-listen.

After three failed logins, further attempts from that address are spaced up to two seconds apart. An
attempt that would wait for more than five seconds fails with RESOURCE_EXHAUSTED. Behind a proxy, a
wrong password delays only the clients that log in as the same user.

The member that answers a change to users or roles logs it at the level info. A member also logs up
to 20 logins and 20 denials a second, and its metrics count all of them.

Firn ignores line ends in a saved secret, and reads it as UTF-8 unless a byte order mark names
UTF-16 or UTF-32.)");
  const ClientRoot parent{auth, root.environment};
  EtcdCommand(parent, "enable", "Require a user for every request", "  firn auth enable\n")
      .RunConnected([](const ClientContext& context, EtcdConnection& etcd) -> Outcome {
        FIRN_TRY(etcd.Write<pb::AuthEnableResponse>("/etcdserverpb.Auth/AuthEnable",
                                                    pb::AuthEnableRequest()));
        return PrintAuthChange(context, "authentication is enabled");
      });
  EtcdCommand(parent, "disable", "Stop checking users and roles", "  firn auth disable\n")
      .RunConnected([](const ClientContext& context, EtcdConnection& etcd) -> Outcome {
        FIRN_TRY(etcd.Write<pb::AuthDisableResponse>("/etcdserverpb.Auth/AuthDisable",
                                                     pb::AuthDisableRequest()));
        return PrintAuthChange(context, "authentication is disabled");
      });
  EtcdCommand(parent, "status", "Show whether authentication is enabled", "  firn auth status\n")
      .RunConnected([](const ClientContext& context, EtcdConnection& etcd) -> Outcome {
        FIRN_TRY_ASSIGN(const auto status, etcd.Read<pb::AuthStatusResponse>(
                                               kEtcdAuthStatus, pb::AuthStatusRequest()));
        return context.PrintResult(
            {{"enabled", status.enabled()}},
            status.enabled() ? "authentication is enabled\n" : "authentication is disabled\n");
      });
}

}  // namespace firn::cli
