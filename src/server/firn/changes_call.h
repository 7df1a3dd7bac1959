// SPDX-License-Identifier: Apache-2.0
//
// One call of DatabaseService.Changes. It waits at most once. It reports that there is no change
// only after a quorum has confirmed that the member is current.
#pragma once

#include <optional>

#include "server/firn/database_service.h"
#include "server/firn/database_validation.h"
#include "server/firn/view_read.h"

namespace firn::server {

class ChangesCall final : public ViewRead {
 public:
  ChangesCall(DatabaseService& service, CallContext& call, const v1::ChangesRequest& request,
              v1::ChangesResponse& response)
      : ViewRead(service, call, response),
        service_(service),
        request_(request),
        response_(response) {}

  void Start();

 private:
  std::optional<RpcError> Read(const StoreView& view) override;
  void Finish(const PinnedState& state) override;

  DatabaseService& service_;
  const v1::ChangesRequest& request_;
  v1::ChangesResponse& response_;
  ChangesPlan plan_;
  bool has_waited_ = false;
  bool is_woken_by_change_ = false;
};

}  // namespace firn::server
