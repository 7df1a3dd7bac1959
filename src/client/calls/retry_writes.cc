// SPDX-License-Identifier: Apache-2.0
//
// The calls that a RetryLoop makes by itself so that writes apply once: it opens their sessions,
// and settles them with fences.
#include <protozero/pbf_reader.hpp>
#include <utility>

#include "base/text/hex.h"
#include "client/calls/fence.h"
#include "client/calls/retry_loop.h"

namespace firn::client {
namespace {

// Returns the session of an OpenSessionResponse, or 0 if the message is malformed.
std::uint64_t ParseSession(const std::string& response) {
  try {
    protozero::pbf_reader message(response);
    return message.next(1, protozero::pbf_wire_type::varint) ? message.get_uint64() : 0;
  } catch (const protozero::exception&) {
    return 0;
  }
}

}  // namespace

void RetryLoop::OpenSession(std::uint64_t cluster_id, const std::string& endpoint) {
  CallSpec spec{.method = {.path = "/firn.v1.KVService/OpenSession"},
                .encode = [](const RequestTag&) { return std::string(); },
                .options = {.endpoint = endpoint},
                .only_cluster = cluster_id};
  Start(
      std::move(spec), [&sessions = SessionsAt(cluster_id, endpoint)](const Reply<Answer>& reply) {
        if (!reply) {
          return sessions.Opened(reply.error());
        }
        const std::uint64_t session = ParseSession(reply->response);
        if (session == 0) {
          return sessions.Opened(
              Failure{FailureKind::kServer, reply->endpoint + ": malformed OpenSession response"});
        }
        sessions.Opened(session);
      });
}

Sessions& RetryLoop::SessionsAt(std::uint64_t cluster_id, const std::string& endpoint) {
  const MutexLock lock(mutex_);
  std::unique_ptr<Sessions>& sessions = sessions_[{cluster_id, endpoint}];
  if (!sessions) {
    sessions = std::make_unique<Sessions>(
        [this, cluster_id, endpoint] { OpenSession(cluster_id, endpoint); });
  }
  return *sessions;
}

void RetryLoop::StartFence(const WriteId& id, const std::string& endpoint) {
  const auto fence = std::make_shared<FenceCall>(id);
  CallSpec spec = fence->Spec(transport());
  spec.options.endpoint = endpoint;
  spec.only_cluster = id.cluster;
  Start(std::move(spec), [this, id, endpoint, fence](const Reply<Answer>& reply) {
    OnFenceEnded(id, endpoint, fence->OutcomeOf(reply ? nullptr : &reply.error()));
  });
}

void RetryLoop::OnFenceEnded(const WriteId& id, const std::string& endpoint,
                             Reply<Verdict> outcome) {
  // The write names its cluster, so the one that has replaced that cluster will never accept it.
  if (!outcome && id.cluster != cluster_id_) {
    outcome = Verdict{WriteOutcome::kForgotten};
  }
  if (outcome) {
    Sessions& sessions = SessionsAt(id.cluster, endpoint);
    outcome->outcome == WriteOutcome::kForgotten ? sessions.Expired(id.session)
                                                 : sessions.Return({id.session, id.sequence});
  }
  unknown_writes_.OnFenceEnded(id, outcome);
}

Reply<WriteOutcome> RetryLoop::Settle(const WriteId& id, CallOptions options,
                                      InterruptCheck is_interrupted) {
  const std::optional<std::string> own_endpoint = unknown_writes_.FindUnsettled(id);
  if (const std::optional<WriteOutcome> known = unknown_writes_.FindOutcome(id)) {
    return *known;
  }
  const std::uint64_t cluster = own_endpoint ? id.cluster : cluster_id_.load();
  if (id.cluster != 0 && id.cluster != cluster) {
    return Failure{FailureKind::kInvalid,
                   "the write went to cluster " + text::HexNumber(id.cluster, 16) +
                       ", but this is cluster " + text::HexNumber(cluster, 16) +
                       ": check the address; after a restore, read to find out whether it is here"};
  }
  const auto fence = std::make_shared<FenceCall>(id);
  CallSpec spec = fence->Spec(transport());
  spec.options = std::move(options);
  spec.is_interrupted = is_interrupted;
  spec.ends_at_drain = true;
  spec.only_cluster = cluster;
  const Reply<Answer> reply = Await(std::move(spec));
  const Reply<Verdict> outcome = fence->OutcomeOf(reply ? nullptr : &reply.error());
  if (own_endpoint && (outcome || id.cluster != cluster_id_)) {
    OnFenceEnded(id, *own_endpoint, outcome);
  }
  // The fence in the background may have seen a result that the session has forgotten since.
  const std::optional<WriteOutcome> known = unknown_writes_.FindOutcome(id);
  if (known || outcome) {
    return known ? *known : outcome->Of(id);
  }
  return StillUnknown(id, outcome.error().context);
}

}  // namespace firn::client
