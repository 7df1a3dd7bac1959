// SPDX-License-Identifier: Apache-2.0
//
// One call of DatabaseService.Commit.
#pragma once

#include <optional>

#include "server/firn/database_service.h"
#include "server/firn/database_validation.h"
#include "server/firn/pending_write.h"

namespace firn::server {

// Releases the request's snapshots, and validates it. An invalid one also releases its hold.
WriteOrError PrepareCommit(DatabaseService& service, CallContext& call,
                           const v1::CommitRequest& request, CommitPlace place);
// Returns nullopt if the commit was applied.
std::optional<RpcError> CountCommitOutcome(DatabaseService& service, const Outcome& outcome);

class CommitCall final : public PendingWrite {
 public:
  CommitCall(DatabaseService& service, CallContext& call, const v1::CommitRequest& request,
             v1::CommitResponse& response)
      : call_(call), service_(service), request_(request), response_(response) {}

  void Start();

 private:
  void OnOutcome(CallContext& call, const Outcome& outcome) override;

  CallContext& call_;
  DatabaseService& service_;
  const v1::CommitRequest& request_;
  v1::CommitResponse& response_;
};

}  // namespace firn::server
