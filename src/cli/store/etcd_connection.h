// SPDX-License-Identifier: Apache-2.0
//
// A blocking client for the etcd API, of Firn or of etcd. It has the TLS settings, token, timeouts
// and retries of a command's firn.v1 client. Thread-safe.
#pragma once

#include <google/protobuf/message_lite.h>

#include <chrono>
#include <cstdint>
#include <functional>
#include <future>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/check.h"
#include "cli/store/client_command.h"
#include "cli/store/store.h"
#include "client/calls/retry_loop.h"

namespace firn::cli {

inline constexpr const char* kEtcdEndpointHelp =
    "Comma-separated addresses of the etcd API [as the node reports it]";

inline constexpr const char* kEtcdTxn = "/etcdserverpb.KV/Txn";
inline constexpr const char* kEtcdStatus = "/etcdserverpb.Maintenance/Status";
inline constexpr const char* kEtcdAuthStatus = "/etcdserverpb.Auth/AuthStatus";

// The responses to one request. It must not outlive its connection. Not thread-safe.
class EtcdStream {
 public:
  // The stream fails if it has no response for `timeout`.
  EtcdStream(std::unique_ptr<client::ResponseStream> responses, std::string endpoint,
             std::chrono::milliseconds timeout, bool has_certificate)
      : responses_(std::move(responses)),
        endpoint_(std::move(endpoint)),
        timeout_(timeout),
        has_certificate_(has_certificate) {}

  // Returns whether Read would return at once.
  bool Await(std::chrono::milliseconds wait);
  // Returns false at the end of the stream.
  Reply<bool> Read(google::protobuf::MessageLite& response);
  const std::string& endpoint() const { return endpoint_; }

 private:
  std::unique_ptr<client::ResponseStream> responses_;
  std::string endpoint_;
  std::chrono::milliseconds timeout_;
  bool has_certificate_;
  std::future<client::Attempt> next_;  // Valid while a read is in flight.
};

class EtcdConnection {
 public:
  using Message = google::protobuf::MessageLite;

  // `endpoints` is a list as for --endpoints. It replaces those of the options.
  static Reply<std::unique_ptr<EtcdConnection>> Open(client::ClientOptions options,
                                                     const std::string& endpoints);
  // Asks a node of the context for its etcd address. The context's endpoints may also be etcd
  // addresses themselves.
  static Reply<std::unique_ptr<EtcdConnection>> Discover(const ClientContext& context,
                                                         const client::ClientOptions& options);

  EtcdConnection(const client::ClientOptions& options, std::string token);

  // For requests that are safe to repeat. Paths must be static.
  template <typename Response>
  Reply<Response> Read(const char* path, const Message& request) {
    return Call<Response>({.path = path}, request);
  }
  // Retries only what was certainly not applied.
  template <typename Response>
  Reply<Response> Write(const char* path, const Message& request) {
    return Call<Response>(
        {.path = path, .retry = client::RetryPolicy::kIfNotApplied, .is_slow = true}, request);
  }
  // Like Read or Write, for work that grows with the data (long_call.h).
  template <typename Response>
  Reply<Response> CallPatiently(const char* path, const Message& request, bool is_write) {
    Response response;
    FIRN_TRY(ExchangePatiently(path, request, is_write, response));
    return response;
  }
  // Goes to the endpoint that has answered before, or else to the first. Nothing is retried. A
  // member ends a stream that `needs_leader` once it has none.
  EtcdStream OpenStream(const char* path, const Message& request, std::chrono::milliseconds timeout,
                        bool needs_leader = false);
  // Parses each response of such a stream into `response`, and calls `on_response`. Each response
  // is awaited like a long call.
  Reply<Done> ReadStream(const char* path, const Message& request, Message& response,
                         const std::function<bool()>& on_response);

  // The result says whether the endpoint has answered in time, even with an error.
  std::future<bool> Ping(const std::string& endpoint);
  Reply<std::uint64_t> AskClusterId();
  Reply<bool> HasArchiveKey();  // See NodeHasArchiveKey.
  // Whether firn.v1 has keys. Returns nullopt for a server that does not tell.
  Reply<std::optional<bool>> HasFirnKeys();
  // Fails if so many more bytes would exceed the quota. Succeeds if the server hides that.
  Reply<Done> CheckQuota(std::uint64_t bytes);

  // Returns a connection as that user, which renews its token. The options must have no `log_in`.
  Reply<std::unique_ptr<EtcdConnection>> LogIn(const std::string& name,
                                               const std::string& password);
  // Returns the token for the next call, after a login if the options have `log_in`.
  Reply<std::string> FreshToken();

 private:
  template <typename Response>
  Reply<Response> Call(const client::MethodInfo& method, const Message& request) {
    Response response;
    FIRN_TRY(Exchange(method, request, response));
    return response;
  }
  Reply<Done> Exchange(const client::MethodInfo& method, const Message& request, Message& response);
  Reply<Done> ExchangePatiently(const char* path, const Message& request, bool is_write,
                                Message& response);
  client::CallSpec SpecFor(const client::MethodInfo& method, const Message& request);
  void Probe(const std::string& endpoint, bool needs_leader, std::function<void(Reply<Done>)> done);
  static std::vector<std::pair<std::string, std::string>> MetadataOf(const std::string& token);

  const client::ClientOptions options_;
  const std::string token_;
  client::RetryLoop retry_loop_;
};

// Returns the etcd URL that a node advertises, or "". `endpoint` is where the node was reached.
std::string EtcdUrlOf(const v1::GetStatusResponse& status, const std::string& endpoint);

}  // namespace firn::cli
