// SPDX-License-Identifier: Apache-2.0
#include "server/firn/view_read.h"

#include "server/member/replica_failure.h"

namespace firn::server {

void AwaitFreshness(Replica& replica, bool is_fresh, const v1::Consistency& consistency,
                    const ReadCallback& reply) {
  if (is_fresh) {
    reply(CommandStatus::kDone);
  } else if (consistency.has_stale()) {
    replica.ReadStale(consistency.stale().max_age_ms(), reply);
  } else {
    replica.Read(reply);
  }
}

void ViewRead::ReadCurrent(const v1::Consistency& consistency, bool is_fresh) {
  use_ = consistency.has_stale() ? Replica::ViewUse::kStaleRead : Replica::ViewUse::kFirstRead;
  if (is_fresh && MayBeInMemory()) {
    return StartOnLoop(CommandStatus::kDone);
  }
  AwaitFreshness(service_.replica, is_fresh, consistency, [this](CommandStatus status) {
    MayBeInMemory() ? call_.Post([this, status] { StartOnLoop(status); }) : StartOnWorker(status);
  });
}

void ViewRead::ReadPinned(const PinnedState& state) {
  use_ = state.is_stale ? Replica::ViewUse::kStaleRead : Replica::ViewUse::kLaterRead;
  ReadOnLoop(state.view);
}

void ViewRead::StartOnLoop(CommandStatus status) {
  using enum CachedReads::Outcome;
  if (!MayProceed(status)) {
    return;
  }
  const CachedReads::Outcome outcome = ReadWithoutView();
  if (outcome == kGaveUp) {
    StartOnWorker(status);
  } else if (outcome == kNeedsSnapshot) {
    if (const StoreView view = service_.replica.OpenView(); MayProceed(status)) {
      ReadOnLoop(view);
    }
  } else if (call_.is_over_budget()) {
    call_.RetryWithMemory();
  } else if (MayProceed(status)) {
    FinishWithoutView();
  }
}

void ViewRead::StartOnWorker(CommandStatus status) {
  call_.PostRead(service_.workers, [this, status] {
    if (const StoreView view = service_.replica.OpenView(); MayProceed(status)) {
      ReadOnWorker(view);
    }
  });
}

void ViewRead::ClearResponse() {
  response_.Clear();
  call_.encoded_fields().clear();
}

// Call after choosing the state, which must be of the auth revision that permitted the read.
bool ViewRead::MayProceed(CommandStatus status) {
  if (call_.IsAbandoned()) {
    Fail(StatusOf(Cancelled()));
  } else if (status != CommandStatus::kDone) {
    Fail(StatusOfFailure(status, RequestKind::kRead, service_.replica));
  } else if (call_.NeedsRestart()) {
    ClearResponse();
    call_.Post([&call = call_] { call.Restart(); });
  } else {
    return true;
  }
  return false;
}

void ViewRead::ReadOnLoop(const StoreView& view) {
  const UnixTime time = view.time();
  ClearResponse();
  if (MayBeInMemory() && (ReadInMemory(view) || call_.is_over_budget())) {
    return Conclude(view, time, std::nullopt);
  }
  call_.PostRead(service_.workers, [this, view] { ReadOnWorker(view); });
}

void ViewRead::ReadOnWorker(const StoreView& view) {
  const UnixTime time = view.time();
  ClearResponse();
  Conclude(view, time, Read(view));
}

void ViewRead::Conclude(const StoreView& view, UnixTime time,
                        const std::optional<RpcError>& error) {
  if (call_.is_over_budget()) {
    call_.RetryWithMemory();
  } else if (view.MustReadAgain(time)) {
    service_.replica.Refresh(view, use_, [this](CommandStatus status, const StoreView& refreshed) {
      call_.PostRead(service_.workers, [this, status, refreshed] {
        if (MayProceed(status)) {
          ReadOnWorker(refreshed);
        }
      });
    });
  } else if (error) {
    Fail(StatusOf(*error));
  } else {
    Finish({.view = view, .is_stale = use_ == Replica::ViewUse::kStaleRead});
  }
}

}  // namespace firn::server
