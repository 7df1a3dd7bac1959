// SPDX-License-Identifier: Apache-2.0
//
// One call of DatabaseService.Keyspace. It reads first, so a request that changes nothing needs no
// write access and no log entry. After a write, it reads the result.
#pragma once

#include <optional>

#include "server/firn/database_service.h"
#include "server/firn/pending_write.h"
#include "server/firn/view_read.h"

namespace firn::server {

Access::Denial MayChangeKeyspace(const Access& access, const v1::KeyspaceRequest& request);

class KeyspaceCall final : public ViewRead, public PendingWrite {
 public:
  KeyspaceCall(DatabaseService& service, CallContext& call, const v1::KeyspaceRequest& request,
               v1::KeyspaceResponse& response)
      : ViewRead(service, call, response),
        service_(service),
        request_(request),
        response_(response) {}

  void Start();

 private:
  std::optional<RpcError> Read(const StoreView& view) override;
  void Finish(const PinnedState& state) override;
  void Fail(const rpc::RpcStatus& status) override;
  void OnOutcome(CallContext& call, const Outcome& outcome) override;
  std::optional<RpcError> ReadOpened(const StoreView& view);
  Result<void> ReadList(const StoreView& view);

  DatabaseService& service_;
  const v1::KeyspaceRequest& request_;
  v1::KeyspaceResponse& response_;
  WriteOrError change_;
  bool needs_change_ = false;
  bool has_changed_ = false;
};

}  // namespace firn::server
