// SPDX-License-Identifier: Apache-2.0
#include "archive/s3/bucket_client.h"

#include <algorithm>
#include <utility>

#include "archive/s3/xml.h"
#include "base/backoff.h"
#include "base/check.h"
#include "base/random.h"
#include "base/text/percent.h"

namespace firn::s3 {
namespace {

bool IsOneOf(std::string_view code, std::initializer_list<std::string_view> codes) {
  return std::ranges::find(codes, code) != codes.end();
}

// A proxy answers 404 too, for example while its server restarts. Only S3's own code proves that
// an object is missing.
ErrorCode CodeOfAnswer(long status, std::string_view code) {
  if (code == "NoSuchKey") {
    return ErrorCode::kNotFound;
  }
  if (status == 412 || code == "PreconditionFailed") {
    return ErrorCode::kAlreadyExists;
  }
  if (status == 507 || IsOneOf(code, {"QuotaExceeded", "XMinioAdminBucketQuotaExceeded"})) {
    return ErrorCode::kNoSpace;
  }
  const bool is_transient =
      status < 300 || status == 408 || status == 409 || status == 429 || status == 499 ||
      (status >= 500 && status != 501) || (status == 404 && code.empty()) ||
      IsOneOf(code, {"BadDigest", "IncompleteBody", "InvalidPart", "NoSuchUpload", "RequestTimeout",
                     "RequestTimeTooSkewed", "SlowDown", "XAmzContentChecksumMismatch"}) ||
      IsOneOf(code, {"BandwidthLimitExceeded", "KMS.ThrottlingException", "RequestLimitExceeded",
                     "RequestThrottled", "Throttling", "ThrottlingException",
                     "TooManyRequestsException"});
  return is_transient ? ErrorCode::kIo : ErrorCode::kInvalidArgument;
}

std::string_view AdviceFor(long status, std::string_view code, std::string_view message) {
  if (code == "NoSuchBucket") {
    return "; create the bucket first";
  }
  if (code == "RequestTimeTooSkewed") {
    return "; set this machine's clock";
  }
  if (code == "InvalidObjectState") {
    return "; restore the object from Glacier, and remove the lifecycle rule that moved it there";
  }
  if (status == 401 || status == 403) {
    return "; check the credentials and their permissions";
  }
  if (status >= 300 && status < 400) {
    return "; redirects are not followed: check the endpoint and the region";
  }
  if (message.find("x-amz-checksum") != message.npos ||
      message.find("x-amz-sdk-checksum") != message.npos) {
    return "; for a server without checksums, set AWS_REQUEST_CHECKSUM_CALCULATION=when_required";
  }
  return code.empty() && status < 500 ? "; check that the endpoint is an S3 server" : "";
}

// Exponential, with jitter so that the clients of an overloaded server do not return together.
std::chrono::nanoseconds BackoffAfter(unsigned attempts) {
  constexpr ExponentialBackoff kBackoff{std::chrono::milliseconds(100),
                                        std::chrono::milliseconds(6'400)};
  Random random(EntropySeed());
  return EqualJitter(kBackoff.Delay(attempts - 1), random);
}

}  // namespace

unsigned AnswerTimeouts(std::uint64_t body_bytes, unsigned number) {
  constexpr std::uint64_t kBytesPerTimeout = 512 << 10;
  constexpr std::uint64_t kFirstTimeoutsMax = 6;
  const auto first =
      static_cast<unsigned>(std::min(1 + body_bytes / kBytesPerTimeout, kFirstTimeoutsMax));
  return first > 1 && number > 1 ? 2 * first : first;
}

BucketClient::BucketClient(Settings settings, std::shared_ptr<Scheduler> scheduler)
    : settings_(std::move(settings)),
      scheduler_(std::move(scheduler)),
      http_(settings_.http),
      credentials_(
          [this]() -> Result<Credentials> {
            FIRN_TRY_ASSIGN(const CredentialSource source, FindCredentialSource(settings_, http_));
            return source();
          },
          scheduler_->clock()),
      region_(settings_.options.region) {}

Result<void> BucketClient::CheckCredentialSource() {
  FIRN_TRY(FindCredentialSource(settings_, http_));
  return {};
}

HttpRequest BucketClient::Prepare(const BucketRequest& request, const Credentials& credentials) {
  HttpRequest http{.method = request.method,
                   .headers = request.headers,
                   .body = request.body,
                   .access_key_id = credentials.access_key_id,
                   .secret_access_key = credentials.secret_access_key};
  {
    MutexLock lock(mutex_);
    http.region = region_;
  }
  http.url = settings_.BucketAddress(http.region) + "/" + text::PercentEncodeUrl(request.key, "/");
  if (!request.query.empty()) {
    http.url += "?" + CanonicalQuery(request.query);
  }
  // SHA-256 would cost several times the rest of an upload. The signature covers its CRC instead.
  http.headers["x-amz-content-sha256"] = "UNSIGNED-PAYLOAD";
  if (!credentials.session_token.empty()) {
    http.headers["x-amz-security-token"] = credentials.session_token;
  }
  if (!settings_.owner.empty()) {
    http.headers["x-amz-expected-bucket-owner"] = settings_.owner;
  }
  if (request.body != nullptr) {
    http.headers.emplace("content-type", "application/octet-stream");
  }
  if (request.returns_object) {
    http.answer_bytes_max = UINT64_MAX;
  }
  return http;
}

BucketClient::Failure BucketClient::Interpret(const HttpResponse& response,
                                              const BucketRequest& request,
                                              const std::string& region,
                                              const Credentials& credentials) {
  const XmlElement document = ParseXml(response.body).value_or(XmlElement());
  const std::string code = document.name == "Error" ? document.TextOf("Code") : "";
  const std::string message = document.TextOf("Message");
  const std::string cause = code.empty()
                                ? "unexpected answer"
                                : Redacted(code + ": " + message, {credentials.session_token,
                                                                   credentials.secret_access_key,
                                                                   credentials.access_key_id});
  Failure failure{{CodeOfAnswer(response.status, code),
                   "HTTP " + std::to_string(response.status) + " " + cause +
                       std::string(AdviceFor(response.status, code, message))},
                  Next::kStop};

  // Only the name of the region is taken from the server, never an address.
  const std::string named =
      FirstNonEmpty({ValueOf(response.headers, "x-amz-bucket-region"), document.TextOf("Region")});
  const bool may_be_misdirected = response.status > 300 && response.status <= 400;
  if (may_be_misdirected && IsRegion(named) && named != region) {
    MutexLock lock(mutex_);
    region_ = named;
    failure.next = Next::kRepeat;
  } else if (IsOneOf(code, {"ExpiredToken", "InvalidAccessKeyId", "InvalidToken", "InvalidTokenId",
                            "SignatureDoesNotMatch", "TokenRefreshRequired"})) {
    failure.next = credentials_.Replace(credentials) ? Next::kRepeat : Next::kStop;
  } else if (failure.error.code == ErrorCode::kIo) {
    // After a conflict, S3 requires a multipart upload to start over.
    const bool upload_is_lost =
        code == "NoSuchUpload" || (response.status == 409 && request.query.contains("uploadId"));
    failure.next = upload_is_lost ? Next::kStop : Next::kBackOff;
  }
  return failure;
}

std::optional<BucketClient::Failure> BucketClient::Attempt(const BucketRequest& request,
                                                           unsigned number) {
  const auto failure_of = [](const Error& error) {
    return Failure{error, error.code == ErrorCode::kIo ? Next::kBackOff : Next::kStop};
  };
  const Result<Credentials> credentials = credentials_.Get();
  if (!credentials) {
    return failure_of(credentials.error());
  }
  HttpRequest http = Prepare(request, *credentials);
  http.answer_timeouts = AnswerTimeouts(request.body != nullptr ? request.body->bytes : 0, number);
  Result<HttpResponse> response = http_.Send(http);
  if (!response) {
    return failure_of(response.error());
  }
  if (response->date) {
    server_time_at_boot_ = std::chrono::floor<std::chrono::milliseconds>(
        *response->date - scheduler_->clock().SinceBoot());
  }
  const long status = response->status;
  const bool is_success =
      (status >= 200 && status < 300) || (request.returns_object && status == 416);
  const bool is_error_document = !request.returns_object && response->body.contains("<Error") &&
                                 ParseXml(response->body).value_or(XmlElement()).name == "Error";
  if (is_success && !is_error_document && request.accept(*response)) {
    return std::nullopt;
  }
  return Interpret(*response, request, http.region, *credentials);
}

std::optional<std::chrono::milliseconds> BucketClient::ServerTime() const {
  const std::chrono::milliseconds at_boot = server_time_at_boot_;
  const auto uptime =
      std::chrono::floor<std::chrono::milliseconds>(scheduler_->clock().SinceBoot());
  return at_boot.count() != 0 ? std::optional(at_boot + uptime) : std::nullopt;
}

Result<void> BucketClient::Send(const BucketRequest& request) {
  constexpr unsigned kRepeatsMax = 2;  // One for the region, one for the credentials.
  const Clock& clock = scheduler_->clock();
  const std::chrono::nanoseconds start = clock.Now();
  const unsigned attempts_max = request.is_retried ? settings_.options.max_attempts : 1;
  unsigned attempts = 1;
  unsigned repeats = 0;
  while (std::optional<Failure> failure = Attempt(request, attempts)) {
    if (failure->next == Next::kRepeat && repeats++ < kRepeatsMax) {
      continue;
    }
    const std::chrono::nanoseconds spent = clock.Now() - start;
    if (failure->next != Next::kBackOff || attempts >= attempts_max ||
        (attempts > 1 && spent >= settings_.options.timeout) ||
        (settings_.http.is_stopping() && spent >= kTimeoutWhileStopping)) {
      if (attempts > 1) {
        failure->error.context += " (after " + std::to_string(attempts) + " attempts)";
      }
      return std::move(failure->error);
    }
    scheduler_->Pause(BackoffAfter(attempts++));
  }
  return {};
}

}  // namespace firn::s3
