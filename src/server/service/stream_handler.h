// SPDX-License-Identifier: Apache-2.0
//
// The handler of a stream: it receives authorized requests, and responds through an Outbox.
#pragma once

#include <google/protobuf/message.h>

#include <cstdint>
#include <memory>

#include "rpc/rpc_status.h"
#include "rpc/server_call.h"
#include "server/access/access_guard.h"
#include "server/access/credentials.h"
#include "server/service/bound_method.h"
#include "server/service/outbox.h"

namespace firn::server {

// A handler's view of its stream, independent of the transport. Thread-safe.
struct StreamContext {
  const BoundMethod& method;
  Credentials credentials;
  std::shared_ptr<Outbox> outbox;
  // Set for a ServerStream. It also makes the port wait for the handler to be destroyed (I-S2).
  std::shared_ptr<const rpc::ServerCall> call;

  // Authorizes a request again, against the local auth state. May block on disk I/O.
  Verdict Check(const google::protobuf::Message& request, bool is_admitted) const {
    if (!method.needs_check(credentials.is_trusted)) {
      return {};
    }
    return method.guard->DecideNow({.method = method.guarded,
                                    .credentials = credentials,
                                    .request = request,
                                    .is_admitted = is_admitted});
  }
  // Like Check, but only if users or roles have changed since the auth revision `permitted_at`,
  // which advances if the request is still permitted, as does `expiry`. Call before each read.
  rpc::RpcStatus Recheck(const google::protobuf::Message& request, std::uint64_t& permitted_at,
                         JwtExpiry* expiry = nullptr) const {
    const std::uint64_t revision = method.auth_revision();
    if (revision == permitted_at) {
      return {};
    }
    const Verdict verdict = Check(request, permitted_at != 0);
    if (verdict.status.ok()) {
      permitted_at = revision;
      if (expiry != nullptr) {
        *expiry = verdict.access.expiry();
      }
    }
    return verdict.status;
  }
};

// Calls are serialized but may change threads, and must not block. Derive from TypedStream.
class StreamHandler {
 public:
  virtual ~StreamHandler() = default;
  virtual void Deliver(const google::protobuf::Message& request, const Verdict& verdict) = 0;
  // A busy handler gets no more requests. Once it is ready again, it must wake the outbox's sender.
  virtual bool IsBusy() const { return false; }
  // Return false to end the stream with this status.
  virtual bool ReceiveRefused(const rpc::RpcStatus&) { return false; }
  // The client has half-closed.
  virtual void ReceiveEnd() {}
  // The client has disconnected. This is the last call.
  virtual void Leave() {}
  // May be called at any time, from any thread.
  virtual void HasRoomAgain() {}
};

template <typename Service, typename Request, typename Response>
class TypedStream : public StreamHandler {
 public:
  using RequestType = Request;
  using ResponseType = Response;
  using ServiceType = Service;

  explicit TypedStream(const StreamContext& stream)
      : service_(*static_cast<Service*>(stream.method.service)), stream_(stream) {}

 protected:
  // The request is valid until this returns.
  virtual void Receive(const Request& request, const Verdict& verdict) = 0;

  Service& service_;
  const StreamContext stream_;
  const std::shared_ptr<Outbox>& outbox_ = stream_.outbox;

 private:
  void Deliver(const google::protobuf::Message& request, const Verdict& verdict) final {
    Receive(static_cast<const Request&>(request), verdict);
  }
};

}  // namespace firn::server
