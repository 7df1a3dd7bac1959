// SPDX-License-Identifier: Apache-2.0
#include "server/etcd/import_service.h"

#include <cstdint>
#include <variant>

#include "etcd/command.h"
#include "etcd/import.pb.h"
#include "server/service/handlers.h"

namespace firn::server {
namespace {

// What `firn etcd import` sends.
bool IsImportCommand(const etcd::Command& command) {
  return std::holds_alternative<etcd::Import>(command) ||
         std::holds_alternative<etcd::Grant>(command) ||
         std::holds_alternative<etcd::ChangeAuth>(command);
}

void AnswerImport(EtcdImportService& service, CallContext& call, const v1::ImportRequest& request,
                  v1::ImportResponse& response) {
  Result<etcd::Request> decoded = etcd::DecodeRequest(request.command());
  if (!decoded || !IsImportCommand(decoded->command)) {
    return call.End(
        {rpc::RpcCode::kInvalidArgument, "invalid import command: use `firn etcd import`"});
  }
  if (auto* imported = std::get_if<etcd::Import>(&decoded->command)) {
    imported->marks_undone_puts = true;
  }
  service.node.Submit(call, decoded->command, [&call, &response](const EtcdOutcome& outcome) {
    if (outcome.result.error != etcd::TxnError::kNone) {
      response.set_refusal(outcome.status.message);
      return call.End(rpc::RpcStatus{});
    }
    call.End(outcome.status);
  });
}

}  // namespace

std::span<const Method> EtcdImportService::Methods() {
  static constexpr Method kMethods[] = {
      {.path = "/firn.v1.EtcdService/Import",
       .rule = LoggedAdministrator(),
       .handler = Unary<AnswerImport>()},
  };
  return kMethods;
}

}  // namespace firn::server
