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

Both APIs share users and roles. The node must run with --etcd-listen.)");
  const ClientRoot parent{auth, root.environment};
  EtcdCommand(parent, "enable", "Require a user for every request", "  firn auth enable\n")
      .RunConnected([](const ClientContext& context, EtcdConnection& etcd) -> Outcome {
        FIRN_TRY(etcd.Write<pb::AuthEnableResponse>("/etcdserverpb.Auth/AuthEnable",
                                                    pb::AuthEnableRequest()));
        return PrintAuthChange(context, "authentication is enabled");
      });
  EtcdCommand(parent, "disable", "Give every client full access", "  firn auth disable\n")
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
