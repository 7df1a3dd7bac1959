// SPDX-License-Identifier: Apache-2.0
#include "cli/store/etcd_connection.h"

#include <algorithm>
#include <charconv>
#include <future>
#include <string_view>
#include <utility>

#include "base/own_keys_trailer.h"
#include "base/quota_trailer.h"
#include "base/text/byte_size.h"
#include "cli/store/cluster_address.h"
#include "cli/store/long_call.h"
#include "cli/store/member_status.h"
#include "cli/store/plaintext_output.h"
#include "client/calls/endpoint_text.h"
#include "client/calls/error_detail.h"
#include "client/calls/metadata.h"
#include "client/calls/retry_policy.h"
#include "client/calls/wire_cause.h"
#include "client/database/login.h"
#include "client/http2/http2_transport.h"
#include "etcd/rpc.pb.h"

namespace firn::cli {

namespace {

using client::Reason;
using client::WireCause;

// What to do about an error of etcd's API, or "".
std::string AdviceOnEtcdError(const client::Attempt& attempt, bool has_certificate) {
  const auto has = [&](WireCause cause) { return HasCause(attempt.text, cause); };
  if (has(WireCause::kNoUser)) {
    return std::string(has_certificate ? "the client certificate's common name is not a user"
                                       : "users are enabled") +
           ": get a token with `firn etcd token` and pass it as --token";
  }
  if (has(WireCause::kInvalidToken) || has(WireCause::kOutdatedToken)) {
    return "get a new token with `firn etcd token`";
  }
  if (has(WireCause::kNoRootUser)) {
    return "first run `firn user add root` and `firn user grant root root`";
  }
  if (has(WireCause::kQuotaExceeded)) {
    return "the NOSPACE alarm blocks writes, because etcd's quota is used up or a disk is full: "
           "delete keys and run etcdctl compact and defrag, or raise the quota or free up the "
           "disk; then run etcdctl alarm disarm";
  }
  if (has(WireCause::kUnknownEtcdMethod)) {
    return "this is not a node's --etcd-listen address; pass a firn.v1 address as --endpoints";
  }
  return "";
}

// Gives an error of etcd's API the reason that firn.v1 would send, on which retries depend.
Reason ReasonOfEtcdError(const client::Attempt& attempt) {
  const auto has = [&](WireCause cause) { return HasCause(attempt.text, cause); };
  switch (attempt.code) {
    case rpc::RpcCode::kFailedPrecondition:
    case rpc::RpcCode::kNotFound: return Reason::kRefused;
    case rpc::RpcCode::kResourceExhausted:
      return has(WireCause::kTooManyRequests) ? Reason::kOverloaded : Reason::kRefused;
    case rpc::RpcCode::kOutOfRange:
      return has(WireCause::kCompacted) ? Reason::kScanExpired : Reason::kUnspecified;
    case rpc::RpcCode::kUnavailable:
      return has(WireCause::kNoLeader) ? Reason::kNoLeader : Reason::kUnspecified;
    case rpc::RpcCode::kUnknown:  // etcd's code for errors that it has no table entry for.
      return has(WireCause::kAuthError) ? Reason::kRefused : Reason::kUnspecified;
    default:
      return has(WireCause::kNoUser) || has(WireCause::kOutdatedToken) ||
                     has(WireCause::kInvalidAuthChange)
                 ? Reason::kRefused
                 : Reason::kUnspecified;
  }
}

client::Attempt TranslateEtcdError(client::Attempt attempt, bool has_certificate) {
  if (attempt.code == rpc::RpcCode::kOk || attempt.detail.reason != Reason::kUnspecified) {
    return attempt;
  }
  attempt.detail.reason = ReasonOfEtcdError(attempt);
  if (const std::string advice = AdviceOnEtcdError(attempt, has_certificate); !advice.empty()) {
    attempt.text += "; " + advice;
  }
  return attempt;
}

Reply<Done> ParseEtcdAnswer(const Reply<client::RetryLoop::Answer>& answer,
                            google::protobuf::MessageLite& response) {
  if (!answer) {
    return answer.error();
  }
  if (!response.ParseFromString(answer->response)) {
    return client::Failure{client::FailureKind::kServer, answer->endpoint + ": malformed response"};
  }
  return Done{};
}

// Without the trailer, as from etcd or release 0.5.0, all of dbSize counts toward the quota.
client::Attempt WithQuotaUsedAsSize(client::Attempt attempt) {
  const std::string_view used = client::TrailerOf(attempt.trailers, kQuotaUsedTrailer);
  etcdserverpb::StatusResponse status;
  std::int64_t bytes = 0;
  if (std::from_chars(used.data(), used.data() + used.size(), bytes).ec == std::errc() &&
      bytes >= 0 && status.ParseFromString(attempt.response)) {
    status.set_dbsize(bytes);
    attempt.response = status.SerializeAsString();
  }
  return attempt;
}

// Turns a status without a leader into a failure, which is retried.
client::Attempt RequireEtcdLeader(client::Attempt attempt) {
  etcdserverpb::StatusResponse status;
  if (attempt.code == rpc::RpcCode::kOk && status.ParseFromString(attempt.response) &&
      status.leader() == 0) {
    attempt.code = rpc::RpcCode::kUnavailable;
    attempt.detail.reason = Reason::kNoLeader;
    attempt.text = "no leader is known";
  }
  return attempt;
}

std::string HostOf(const std::string& endpoint) { return endpoint.substr(0, endpoint.rfind(':')); }

bool IsLoopbackHost(const std::string& host) {
  return host == "localhost" || host == "[::1]" || host.starts_with("127.");
}

// etcd's port has no GetStatus.
client::ClientOptions WithoutProbes(client::ClientOptions options) {
  options.read_routes = nullptr;
  return options;
}

}  // namespace

// A socket, a wildcard or a loopback address means the node's machine. That is known to be ours
// only if `endpoint` is a socket.
std::string EtcdUrlOf(const v1::GetStatusResponse& status, const std::string& endpoint) {
  const bool is_local = endpoint.starts_with("unix:");
  const std::string machine = is_local ? "localhost" : HostOf(endpoint);
  std::string socket;
  for (const std::string& url : status.etcd_urls()) {
    if (url.starts_with("unix:")) {
      socket = url;
    } else if (const Result<std::string> address = client::ReadEndpoint(url, true)) {
      const std::string host = HostOf(*address);
      const bool is_relative =
          host == "0.0.0.0" || host == "[::]" || (IsLoopbackHost(host) && !IsLoopbackHost(machine));
      return is_relative ? std::string(url).replace(url.find(host), host.size(), machine) : url;
    }
  }
  return is_local ? socket : "";
}

Reply<std::unique_ptr<EtcdConnection>> EtcdConnection::Open(client::ClientOptions options,
                                                            const std::string& endpoints) {
  Result<std::vector<std::string>> addresses = ReadEtcdAddresses(endpoints, options.tls.is_on);
  if (!addresses) {
    return InvalidRequest(addresses.error().context);
  }
  options.endpoints = *std::move(addresses);
  // The transport would keep sending its token after a login.
  FIRN_TRY_ASSIGN(std::string token, AsReply(client::ReadToken(std::exchange(options.token, ""))));
  return std::make_unique<EtcdConnection>(options, std::move(token));
}

// Behind a forwarded port, the advertised address may belong to another cluster.
Reply<std::unique_ptr<EtcdConnection>> EtcdConnection::Discover(
    const ClientContext& context, const client::ClientOptions& options) {
  std::string node;
  const auto status = AskMemberStatus(
      context, {.timeout = options.timeout, .endpoint = context.options.endpoint}, &node);
  if (!status && status.error().cause == rpc::Cause::kUnknownMethod) {
    std::string endpoints;
    for (const std::string& endpoint : options.endpoints) {
      endpoints += endpoint + ",";
    }
    return Open(options, endpoints);
  }
  if (!status) {
    return client::Failure{
        status.error().kind,
        status.error().context + "; or name etcd's address with --etcd-endpoint"};
  }
  const std::string url = EtcdUrlOf(*status, node);
  if (url.empty()) {
    return InvalidRequest(node + " reports no etcd address: start it with --etcd-listen, or pass " +
                          "--etcd-endpoint");
  }
  FIRN_TRY_ASSIGN(std::unique_ptr<EtcdConnection> etcd, Open(options, url));
  const auto other = etcd->Read<etcdserverpb::AuthStatusResponse>(
      kEtcdAuthStatus, etcdserverpb::AuthStatusRequest());
  const std::string origin = node + " advertises the etcd address " + url;
  if (!other) {
    return client::Failure{other.error().kind, other.error().context + "; " + origin +
                                                   ", which --etcd-endpoint overrides"};
  }
  if (other->header().cluster_id() != status->cluster_id()) {
    return InvalidRequest(origin + ", where another cluster answers: pass --etcd-endpoint");
  }
  return etcd;
}

EtcdConnection::EtcdConnection(const client::ClientOptions& options, std::string token)
    : options_(options),
      token_(std::move(token)),
      retry_loop_(WithoutProbes(options), client::MakeHttp2Dependencies(options)) {}

std::vector<std::pair<std::string, std::string>> EtcdConnection::MetadataOf(
    const std::string& token) {
  if (token.empty()) {
    return {};
  }
  return {{"token", token}};
}

// The retry loop renews the token only when a unary call is refused.
Reply<std::string> EtcdConnection::FreshToken() {
  if (!options_.log_in) {
    return token_;
  }
  const auto status =
      Read<etcdserverpb::StatusResponse>(kEtcdStatus, etcdserverpb::StatusRequest());
  const client::Tokens::Token token = retry_loop_.token();
  if (token == nullptr && !status) {
    return status.error();
  }
  return token == nullptr ? std::string() : *token;
}

client::CallSpec EtcdConnection::SpecFor(const client::MethodInfo& method, const Message& request) {
  const auto send = [this](client::OutgoingRequest outgoing,
                           std::function<void(client::Attempt)> done) {
    outgoing.may_forward = true;  // etcd's API has no redirects.
    retry_loop_.transport().Send(
        std::move(outgoing), [this, done = std::move(done)](client::Attempt attempt) {
          done(TranslateEtcdError(std::move(attempt), !options_.tls.certificate.empty()));
        });
  };
  return {
      .method = method,
      .encode = [bytes = request.SerializeAsString()](const client::RequestTag&) { return bytes; },
      .options = {.metadata = MetadataOf(token_)},
      .send = send};
}

Reply<Done> EtcdConnection::Exchange(const client::MethodInfo& method, const Message& request,
                                     Message& response) {
  return ParseEtcdAnswer(retry_loop_.Await(SpecFor(method, request)), response);
}

// A member without a leader holds a call, so an answer that names none counts as no answer.
void EtcdConnection::Probe(const std::string& endpoint, bool needs_leader,
                           std::function<void(Reply<Done>)> done) {
  client::CallSpec spec = SpecFor({.path = kEtcdStatus}, etcdserverpb::StatusRequest());
  spec.options.endpoint = endpoint;
  spec.transfer_timeout = client::kTransferTimeMax;  // The answer may wait behind the work's data.
  if (needs_leader) {
    spec.send = [send = spec.send](client::OutgoingRequest outgoing,
                                   std::function<void(client::Attempt)> answered) {
      send(std::move(outgoing), [answered = std::move(answered)](client::Attempt attempt) {
        answered(RequireEtcdLeader(std::move(attempt)));
      });
    };
  }
  retry_loop_.Start(std::move(spec), [done = std::move(done)](const auto& answer) {
    done(answer ? Reply<Done>(Done{}) : answer.error());
  });
}

Reply<Done> EtcdConnection::ExchangePatiently(const char* path, const Message& request,
                                              bool is_write, Message& response) {
  PendingReply<Done> first;  // Finds a live member.
  Probe("", false, first.callback());
  const Reply<Done> alive = first.Take();
  if (!alive && alive.error().kind == client::FailureKind::kUnavailable) {
    return alive.error();
  }
  const std::string member = alive ? retry_loop_.leader() : "";  // The user may be denied a status.
  const auto retry = is_write ? client::RetryPolicy::kIfNotApplied : client::RetryPolicy::kAlways;
  client::CallSpec spec = SpecFor({.path = path, .retry = retry, .is_slow = true}, request);
  spec.options = LongCallOptions(options_, member);
  spec.options.metadata = MetadataOf(token_);
  PendingReply<client::RetryLoop::Answer> answer;
  retry_loop_.Start(std::move(spec), answer.callback());
  const Reply<Done> ended =
      AwaitWhileAlive({.await = [&](std::chrono::milliseconds wait) { return answer.Await(wait); },
                       .probe = [&](auto done) { Probe(member, true, std::move(done)); }});
  if (!ended && is_write) {
    return client::Failure{client::FailureKind::kUnknownOutcome, ended.error().context};
  }
  return ended ? ParseEtcdAnswer(answer.Take(), response) : ended;
}

Reply<bool> EtcdConnection::HasArchiveKey() {
  constexpr std::chrono::seconds kTimeout{5};  // A warning is not worth more.
  return NodeHasArchiveKey(retry_loop_, kEtcdStatus,
                           {.timeout = kTimeout, .metadata = MetadataOf(token_)});
}

Reply<std::optional<bool>> EtcdConnection::HasFirnKeys() {
  client::CallSpec spec = SpecFor({.path = kEtcdStatus}, etcdserverpb::StatusRequest());
  spec.options.metadata.emplace_back(kOwnKeysTrailer, "true");
  spec.send = ReturningTrailer(kOwnKeysTrailer, spec.send);
  FIRN_TRY_ASSIGN(const auto answer, retry_loop_.Await(std::move(spec)));
  return answer.response.empty() ? std::nullopt : std::optional(answer.response != "false");
}

bool EtcdStream::Await(std::chrono::milliseconds wait) {
  if (!next_.valid()) {
    const auto read = std::make_shared<std::promise<client::Attempt>>();
    next_ = read->get_future();
    responses_->Read(timeout_,
                     [read](client::Attempt attempt) { read->set_value(std::move(attempt)); });
  }
  return next_.wait_for(wait) == std::future_status::ready;
}

Reply<bool> EtcdStream::Read(google::protobuf::MessageLite& response) {
  Await({});
  const client::Attempt attempt = TranslateEtcdError(next_.get(), has_certificate_);
  if (attempt.code != rpc::RpcCode::kOk) {
    return client::Failure{client::Diagnose(attempt).kind, endpoint_ + ": " + attempt.text};
  }
  if (!attempt.is_end && !response.ParseFromString(attempt.response)) {
    return client::Failure{client::FailureKind::kServer, endpoint_ + ": malformed response"};
  }
  return !attempt.is_end;
}

EtcdStream EtcdConnection::OpenStream(const char* path, const Message& request,
                                      std::chrono::milliseconds timeout, bool needs_leader) {
  const Reply<std::string> token = FreshToken();  // Without one, the stream reports the cause.
  const std::string answered = retry_loop_.leader();
  const std::string& endpoint = answered.empty() ? options_.endpoints.front() : answered;
  client::OutgoingRequest outgoing{.path = path,
                                   .endpoint = endpoint,
                                   .request = request.SerializeAsString(),
                                   .may_forward = true,
                                   .metadata = MetadataOf(token ? *token : "")};
  if (needs_leader) {
    outgoing.metadata.emplace_back("hasleader", "true");
  }
  return {retry_loop_.transport().Open(std::move(outgoing)), endpoint, timeout,
          !options_.tls.certificate.empty()};
}

Reply<Done> EtcdConnection::ReadStream(const char* path, const Message& request, Message& response,
                                       const std::function<bool()>& on_response) {
  EtcdStream stream = OpenStream(path, request, options_.long_timeout);
  for (;;) {
    FIRN_TRY(AwaitWhileAlive(
        {.await = [&](std::chrono::milliseconds wait) { return stream.Await(wait); },
         .probe = [&](auto done) { Probe(stream.endpoint(), false, std::move(done)); }}));
    FIRN_TRY_ASSIGN(const bool has_response, stream.Read(response));
    if (!has_response || !on_response()) {
      return Done{};
    }
  }
}

std::future<bool> EtcdConnection::Ping(const std::string& endpoint) {
  const auto answered = std::make_shared<std::promise<bool>>();
  std::future<bool> result = answered->get_future();
  retry_loop_.transport().Send(
      {.path = kEtcdStatus,
       .endpoint = endpoint,
       .timeout = options_.timeout,
       .timeout_max = client::kTransferTimeMax,  // The answer may wait behind a stream's data.
       .may_forward = true,
       .metadata = MetadataOf(token_)},
      [answered](const client::Attempt& attempt) {
        answered->set_value(attempt.code != rpc::RpcCode::kDeadlineExceeded);
      });
  return result;
}

// A write above the quota raises an alarm that stops the writes of all clients. A key that is
// replaced frees nothing until its history is compacted.
Reply<Done> EtcdConnection::CheckQuota(std::uint64_t bytes) {
  client::CallSpec spec = SpecFor({.path = kEtcdStatus}, etcdserverpb::StatusRequest());
  spec.send = [send = spec.send](client::OutgoingRequest outgoing,
                                 std::function<void(client::Attempt)> answered) {
    send(std::move(outgoing), [answered = std::move(answered)](client::Attempt attempt) {
      answered(WithQuotaUsedAsSize(std::move(attempt)));
    });
  };
  etcdserverpb::StatusResponse status;
  const Reply<Done> read = ParseEtcdAnswer(retry_loop_.Await(std::move(spec)), status);
  if (!read && read.error().kind == client::FailureKind::kUnavailable) {
    return read.error();
  }
  if (!read || status.dbsizequota() <= 0) {
    return Done{};
  }
  const auto left =
      static_cast<std::uint64_t>(std::max<std::int64_t>(0, status.dbsizequota() - status.dbsize()));
  if (bytes <= left) {
    return Done{};
  }
  return client::Failure{client::FailureKind::kRefused,
                         "the keys need about " + text::RoundedSize(bytes) + ", but only " +
                             text::RoundedSize(left) +
                             " of the cluster's quota is left: raise the quota, or compact and "
                             "defragment the cluster"};
}

// An empty transaction needs no permission for any key.
Reply<std::uint64_t> EtcdConnection::AskClusterId() {
  FIRN_TRY_ASSIGN(const auto response,
                  Read<etcdserverpb::TxnResponse>(kEtcdTxn, etcdserverpb::TxnRequest()));
  return response.header().cluster_id();
}

// A repeated attempt would count as another failed login.
Reply<std::unique_ptr<EtcdConnection>> EtcdConnection::LogIn(const std::string& name,
                                                             const std::string& password) {
  etcdserverpb::AuthenticateRequest request;
  request.set_name(name);
  request.set_password(password);
  client::CallSpec spec = SpecFor({.path = "/etcdserverpb.Auth/Authenticate",
                                   .retry = client::RetryPolicy::kIfNotApplied,
                                   .is_slow = true},
                                  request);
  spec.options.metadata.clear();  // An earlier token may be invalid.
  etcdserverpb::AuthenticateResponse response;
  FIRN_TRY(ParseEtcdAnswer(retry_loop_.Await(std::move(spec)), response));
  if (const Result<void> valid = client::CheckMetadata("token", response.token()); !valid) {
    return client::Failure{client::FailureKind::kServer, valid.error().context};
  }
  client::ClientOptions options = options_;
  options.log_in = [first = std::make_shared<const std::string>(response.token()),
                    renew = client::LoginOf({.user = name, .password = password})](
                       client::RetryLoop& loop, std::chrono::milliseconds timeout,
                       client::Tokens::Callback done) mutable {
    first != nullptr ? done(std::exchange(first, nullptr)) : renew(loop, timeout, std::move(done));
  };
  // The member that has issued the token knows it already.
  std::ranges::rotate(options.endpoints,
                      std::ranges::find(options.endpoints, retry_loop_.leader()));
  return std::make_unique<EtcdConnection>(options, "");
}

}  // namespace firn::cli
