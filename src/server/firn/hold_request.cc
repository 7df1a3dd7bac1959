// SPDX-License-Identifier: Apache-2.0
#include "server/firn/hold_request.h"

#include <memory>
#include <string>
#include <utility>

#include "replica/types/held_reply.h"
#include "server/firn/span_access.h"
#include "server/member/replica_failure.h"

namespace firn::server {
namespace {

void SubmitHold(Replica& replica, const Access& access, const HoldCommand& hold,
                CommandCallback then) {
  const auto bytes =
      std::make_shared<const std::pair<std::string, std::string>>(Encode(hold), access.user());
  const Command command{.kind = Command::Kind::kHold,
                        .operations = bytes->first,
                        .author = {.user = bytes->second, .auth_revision = access.revision()}};
  replica.Submit(command, true,
                 [bytes, then = std::move(then)](const CommandReply& reply) { then(reply); });
}

}  // namespace

void SendHoldUpdate(Replica& replica, const Access& access, const HoldCommand& hold) {
  if (hold.id != 0) {
    SubmitHold(replica, access, hold, [](const CommandReply&) {});
  }
}

HoldRequest::~HoldRequest() {
  if (needs_release_) {
    SendHoldUpdate(service_.replica, holder_, {.id = hold_.id});
  }
}

void HoldRequest::Start(std::function<void(const rpc::RpcStatus&)> then) {
  then_ = std::move(then);
  holder_ = call().access();
  ReadCurrent({}, call().is_fresh());
}

bool HoldRequest::MayBeInMemory() const {
  constexpr std::size_t kFewSpans = 16;
  return plan_.hold.spans.size() <= kFewSpans;
}

bool HoldRequest::ReadInMemory(const StoreView& view) {
  if (!service_.keyspaces.VerifyInMemory(view, plan_.hold_keyspaces)) {
    return false;
  }
  ChooseSpans(plan_.hold_keyspaces);
  return true;
}

// A keyspace that is gone has no writers. A query or the commit reports it.
std::optional<RpcError> HoldRequest::Read(const StoreView& view) {
  KeyspaceNames verified;
  for (const auto& keyspace : plan_.hold_keyspaces) {
    if (!service_.keyspaces.Verify(view, {keyspace})) {
      verified.insert(keyspace);
    }
  }
  ChooseSpans(std::move(verified));
  return std::nullopt;
}

void HoldRequest::ChooseSpans(KeyspaceNames verified) {
  verified.emplace(kDefaultKeyspace, "");
  hold_ = plan_.hold;
  hold_.spans.clear();
  for (const Span& span : plan_.hold.spans) {
    const auto name = verified.find(span.keyspace);
    if (name != verified.end() && hold_.spans.size() < service_.limits.batch_operations_max) {
      const std::vector<Span> parts = WritablePartsOf(holder_, name->second, span, bounds_);
      hold_.spans.insert(hold_.spans.end(), parts.begin(), parts.end());
    }
  }
}

void HoldRequest::Finish(const PinnedState&) {
  if (hold_.spans.empty()) {
    call().Post([this] { then_({}); });
  } else {
    Submit();
  }
}

void HoldRequest::Fail(const rpc::RpcStatus& status) {
  call().Post([this, status] { then_(status); });
}

void HoldRequest::Submit() {
  needs_release_ = true;
  SubmitHold(service_.replica, holder_, hold_,
             [this](const CommandReply& reply) { call().Post([this, reply] { OnReply(reply); }); });
}

// The hold keeps its place in the leader's queue if it is sent again soon. That is left to the
// client: each hold of a frozen one would otherwise be granted, and block writers until it times
// out.
void HoldRequest::OnReply(const CommandReply& reply) {
  // The client's retry may have taken over that place, and a release would end it.
  needs_release_ = reply.status != CommandStatus::kOverloaded;
  if (reply.status == CommandStatus::kDone) {
    reply.outcome.code == Outcome::Code::kAuthChanged ? call().Restart() : then_({});
  } else if (reply.status != CommandStatus::kOverloaded) {
    then_(StatusOfFailure(reply.status, RequestKind::kRead, service_.replica));
  } else if (!service_.availability.is_open()) {
    then_(StatusOf(service_.availability.WhyClosed()));
  } else {
    then_(reply == HeldReply()
              ? StatusOf(KeysHeld(RequestKind::kRead))
              : StatusOfFailure(reply.status, RequestKind::kRead, service_.replica));
  }
}

}  // namespace firn::server
