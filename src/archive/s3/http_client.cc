// SPDX-License-Identifier: Apache-2.0
#include "archive/s3/http_client.h"

#include <curl/curl.h>
#include <fcntl.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstdio>
#include <optional>
#include <span>
#include <utility>

#include "archive/encryption/openssl_exit.h"
#include "base/clock.h"
#include "base/text/ascii.h"
#include "env/descriptor_table.h"
#include "env/system_authorities.h"
#include "env/text_file.h"

namespace firn::s3 {
namespace {

// Returns the file with the system's certificate authorities, or null if libcurl knows where they
// are. A release's libcurl does not, because it runs on every distribution.
const char* SystemAuthorities() {
  const curl_version_info_data& built = *curl_version_info(CURLVERSION_NOW);
  if (built.cainfo != nullptr || built.capath != nullptr) {
    return nullptr;
  }
  const auto* const found = std::ranges::find_if(
      kSystemAuthorityFiles, [](const char* file) { return ::access(file, F_OK) == 0; });
  // If none exists, the error names the first.
  return found == kSystemAuthorityFiles.end() ? kSystemAuthorityFiles.front() : *found;
}

void InitializeCurl() {
  [[maybe_unused]] static const CURLcode initialized = curl_global_init(CURL_GLOBAL_DEFAULT);
}

// libcurl may use OpenSSL even if Firn was built without it. Starting libcurl this early then makes
// the exit handler run after the program's destructors.
[[gnu::constructor(encryption::kBeforeProgramInitializers)]] void KeepTlsDuringExit() {
  if (!encryption::KeepOpenSslDuringExit()) {
    InitializeCurl();
  }
}

// The state of one exchange, and libcurl's callbacks.
class Transfer {
 public:
  Transfer(CURL* curl, const HttpOptions& options, const HttpRequest& request,
           std::span<char> authorities)
      : curl_(curl), options_(options), request_(request), authorities_(authorities) {}
  ~Transfer() {
    curl_easy_reset(curl_);  // Keeps the connection.
    curl_slist_free_all(headers_);
  }
  Transfer(const Transfer&) = delete;
  Transfer& operator=(const Transfer&) = delete;

  Result<HttpResponse> Run() {
    SetUpConnection();
    SetUpRequest();
    SetUpResponse();
    if (set_up_ != CURLE_OK) {
      return Error{ErrorCode::kInvalidArgument,
                   std::string("cannot set up libcurl: ") + curl_easy_strerror(set_up_)};
    }
    const CURLcode code = curl_easy_perform(curl_);
    if (failure_) {
      return *failure_;
    }
    if (code != CURLE_OK) {
      return ErrorOf(code);
    }
    curl_easy_getinfo(curl_, CURLINFO_RESPONSE_CODE, &response_.status);
    const std::string date(ValueOf(response_.headers, "date"));
    if (const std::time_t seconds = curl_getdate(date.c_str(), nullptr); seconds > 0) {
      response_.date = std::chrono::seconds(seconds);
    }
    return std::move(response_);
  }

 private:
  template <typename Value>
  void Set(CURLoption option, Value value) {
    set_up_ = set_up_ == CURLE_OK ? curl_easy_setopt(curl_, option, value) : set_up_;
  }

  void SetUpConnection() {
    constexpr std::chrono::milliseconds kConnectTimeout = std::chrono::seconds(10);
    const bool is_tls = request_.url.starts_with("https:");
    Set(CURLOPT_URL, request_.url.c_str());
    Set(CURLOPT_HTTP_VERSION, long{CURL_HTTP_VERSION_1_1});
    Set(CURLOPT_NOSIGNAL, 1L);
    Set(CURLOPT_ERRORBUFFER, message_.data());
    Set(CURLOPT_PROXY, (is_tls ? options_.https_proxy : options_.http_proxy).c_str());
    Set(CURLOPT_NOPROXY, request_.uses_proxy ? options_.no_proxy.c_str() : "*");
    Set(CURLOPT_CONNECTTIMEOUT_MS,
        static_cast<long>(std::min(options_.timeout, kConnectTimeout).count()));
    Set(CURLOPT_OPENSOCKETFUNCTION, OpenSocket);
    Set(CURLOPT_CLOSESOCKETFUNCTION, CloseSocket);
    Set(CURLOPT_NOPROGRESS, 0L);
    Set(CURLOPT_XFERINFOFUNCTION, OnProgress);
    Set(CURLOPT_XFERINFODATA, this);
    if (const char* const file = SystemAuthorities()) {
      constexpr const char* kHashedFiles = "/etc/ssl/certs";
      Set(CURLOPT_CAINFO, file);
      Set(CURLOPT_PROXY_CAINFO, file);
      curl_easy_setopt(curl_, CURLOPT_CAPATH, kHashedFiles);
      curl_easy_setopt(curl_, CURLOPT_PROXY_CAPATH, kHashedFiles);
    }
    if (is_tls && !options_.ca_bundle.empty()) {
      Set(CURLOPT_CAINFO, options_.ca_bundle.c_str());
      curl_easy_setopt(curl_, CURLOPT_CAPATH, nullptr);  // Not every TLS library has one.
      // The text overrides the path. If the file cannot be read, libcurl reports that.
      if (!authorities_.empty()) {
        curl_blob blob{
            .data = authorities_.data(), .len = authorities_.size(), .flags = CURL_BLOB_NOCOPY};
        curl_easy_setopt(curl_, CURLOPT_CAINFO_BLOB, &blob);
      }
    }
  }

  // libcurl 7.88 also signs a header that is only given to suppress a default, such as "Expect:".
  // So a body goes as that of a POST, which waits for "100 Continue" only above 1 MiB.
  void SetUpRequest() {
    constexpr long kUploadBufferBytes = 256 << 10;
    Set(CURLOPT_CUSTOMREQUEST, request_.method);
    Set(CURLOPT_USERAGENT, "firn");
    for (const auto& [name, value] : request_.headers) {
      curl_slist* longer =
          curl_slist_append(headers_, std::string(name).append(": ").append(value).c_str());
      set_up_ = longer == nullptr ? CURLE_OUT_OF_MEMORY : set_up_;
      headers_ = longer == nullptr ? headers_ : longer;
    }
    Set(CURLOPT_HTTPHEADER, headers_);
    if (request_.body != nullptr) {
      Set(CURLOPT_POST, 1L);
      Set(CURLOPT_POSTFIELDSIZE_LARGE, static_cast<curl_off_t>(request_.body->bytes));
      Set(CURLOPT_UPLOAD_BUFFERSIZE, kUploadBufferBytes);
      Set(CURLOPT_READFUNCTION, OnRead);
      Set(CURLOPT_READDATA, this);
      Set(CURLOPT_SEEKFUNCTION, OnSeek);  // To send again if a reused connection was dead.
      Set(CURLOPT_SEEKDATA, this);
    }
    if (!request_.access_key_id.empty()) {
      Set(CURLOPT_AWS_SIGV4, ("aws:amz:" + request_.region + ":s3").c_str());
      Set(CURLOPT_USERNAME, request_.access_key_id.c_str());
      Set(CURLOPT_PASSWORD, request_.secret_access_key.c_str());
    }
  }

  void SetUpResponse() {
    constexpr long kReceiveBufferBytes = 64 << 10;
    Set(CURLOPT_BUFFERSIZE, kReceiveBufferBytes);
    Set(CURLOPT_HEADERFUNCTION, OnHeader);
    Set(CURLOPT_HEADERDATA, this);
    Set(CURLOPT_WRITEFUNCTION, OnBody);
    Set(CURLOPT_WRITEDATA, this);
  }

  Error ErrorOf(CURLcode code) const {
    const std::string cause =
        Redacted(message_[0] != 0 ? message_.data() : curl_easy_strerror(code),
                 {options_.http_proxy, options_.https_proxy});
    if (code == CURLE_PEER_FAILED_VERIFICATION || code == CURLE_SSL_CACERT_BADFILE) {
      return {ErrorCode::kInvalidArgument,
              cause + ": name the server's certificate authority in AWS_CA_BUNDLE"};
    }
    return {code == CURLE_URL_MALFORMAT ? ErrorCode::kInvalidArgument : ErrorCode::kIo, cause};
  }

  static curl_socket_t OpenSocket(void* /*unused*/, curlsocktype /*kind*/, curl_sockaddr* to) {
    return posix::OpenInTable([to] {
#if defined(__APPLE__)
      const int socket = ::socket(to->family, to->socktype, to->protocol);
      if (socket >= 0) {
        ::fcntl(socket, F_SETFD, FD_CLOEXEC);
      }
      return socket;
#else
      return ::socket(to->family, to->socktype | SOCK_CLOEXEC, to->protocol);
#endif
    });
  }

  static int CloseSocket(void* /*unused*/, curl_socket_t socket) {
    return posix::CloseInTable(socket, [socket] { return ::close(socket); });
  }

  static std::size_t OnRead(char* out, std::size_t /*one*/, std::size_t room, void* self) {
    auto& transfer = *static_cast<Transfer*>(self);
    const ObjectContent& body = *transfer.request_.body;
    const std::size_t count = std::min<std::uint64_t>(room, body.bytes - transfer.sent_);
    if (count == 0) {
      return 0;
    }
    if (Result<void> read = body.read(transfer.sent_, {out, count}); !read) {
      transfer.failure_ = std::move(read).error();
      return CURL_READFUNC_ABORT;
    }
    transfer.sent_ += count;
    return count;
  }

  static int OnSeek(void* self, curl_off_t offset, int origin) {
    static_cast<Transfer*>(self)->sent_ = static_cast<std::uint64_t>(offset);
    return origin == SEEK_SET ? CURL_SEEKFUNC_OK : CURL_SEEKFUNC_FAIL;
  }

  static std::size_t OnHeader(char* bytes, std::size_t /*one*/, std::size_t count, void* self) {
    constexpr std::size_t kHeadersMax = 200;
    StringMap& headers = static_cast<Transfer*>(self)->response_.headers;
    const std::string_view line(bytes, count);
    if (line.starts_with("HTTP/")) {
      headers.clear();  // They were those of an interim response.
    } else if (const std::size_t colon = line.find(':'); colon != line.npos) {
      headers[text::LowerCase(line.substr(0, colon))] = text::Trim(line.substr(colon + 1));
    }
    return headers.size() <= kHeadersMax ? count : 0;
  }

  static std::size_t OnBody(char* bytes, std::size_t /*one*/, std::size_t count, void* self) {
    constexpr std::uint64_t kReserveMax = 64 << 20;
    auto& transfer = *static_cast<Transfer*>(self);
    std::string& body = transfer.response_.body;
    if (body.size() + count > transfer.request_.answer_bytes_max) {
      transfer.failure_ = Error{ErrorCode::kIo, "the answer is larger than expected"};
      return 0;
    }
    if (body.empty()) {
      const auto length = ParseNumber(ValueOf(transfer.response_.headers, "content-length"));
      body.reserve(std::min(length.value_or(0), kReserveMax));
    }
    body.append(bytes, count);
    return count;
  }

  bool IsBodyWanted() {
    char unused = 0;
    if (Result<void> read = request_.body->read(0, std::span(&unused, 0)); !read) {
      failure_ = std::move(read).error();
    }
    return !failure_;
  }

  // libcurl calls this at least once a second. The second limit ends a transfer that only trickles,
  // and leaves S3 minutes to assemble the parts of an upload.
  // NOLINTNEXTLINE(readability-function-size): libcurl sets the parameters.
  static int OnProgress(void* self, curl_off_t, curl_off_t received, curl_off_t, curl_off_t sent) {
    constexpr curl_off_t kBytesPerSecondMin = 4096;
    constexpr int kTimeoutsMax = 15;
    auto& transfer = *static_cast<Transfer*>(self);
    const std::chrono::milliseconds timeout = transfer.options_.timeout;
    const std::chrono::nanoseconds now = MonotonicClock().Now();
    if (std::exchange(transfer.moved_, received + sent) != received + sent) {
      transfer.moved_at_ = now;
    }
    const std::chrono::seconds earned(transfer.moved_ / kBytesPerSecondMin);
    const HttpRequest& request = transfer.request_;
    std::chrono::milliseconds silence_max = timeout;
    if (request.answer_timeouts > 1 && transfer.sent_ == request.body->bytes) {
      silence_max *= request.answer_timeouts;
      if (now - transfer.moved_at_ > timeout && !transfer.IsBodyWanted()) {
        return 1;
      }
    }
    if (transfer.options_.is_stopping()) {
      silence_max = std::min(silence_max, kTimeoutWhileStopping);
    }
    if (now - transfer.moved_at_ <= silence_max &&
        now - transfer.started_at_ <= kTimeoutsMax * timeout + earned) {
      return 0;
    }
    transfer.failure_ = Error{ErrorCode::kIo, "timed out: the connection stalled for " +
                                                  std::to_string(silence_max.count()) + " ms"};
    return 1;
  }

  CURL* const curl_;
  const HttpOptions& options_;
  const HttpRequest& request_;
  const std::span<char> authorities_;
  CURLcode set_up_ = CURLE_OK;
  curl_slist* headers_ = nullptr;
  std::array<char, CURL_ERROR_SIZE> message_{};
  HttpResponse response_;
  std::optional<Error> failure_;
  std::uint64_t sent_ = 0;
  curl_off_t moved_ = 0;
  const std::chrono::nanoseconds started_at_ = MonotonicClock().Now();
  std::chrono::nanoseconds moved_at_ = started_at_;
};

}  // namespace

bool CanSignPrefixedHeaders() {
  return curl_version_info(CURLVERSION_NOW)->version_num >= CURL_VERSION_BITS(8, 10, 0);
}

struct HttpClient::Connection {
  std::string authorities{};  // The text of the CA bundle, or empty.
  std::unique_ptr<CURL, void (*)(CURL*)> curl{curl_easy_init(), curl_easy_cleanup};
  std::chrono::nanoseconds idle_since{};
};

HttpClient::HttpClient(HttpOptions options) : options_(std::move(options)) { InitializeCurl(); }

HttpClient::~HttpClient() = default;

std::unique_ptr<HttpClient::Connection> HttpClient::TakeConnection() {
  if (MutexLock lock(mutex_); !idle_.empty()) {
    std::unique_ptr<Connection> connection = std::move(idle_.back());
    idle_.pop_back();
    return connection;
  }
  auto connection = std::make_unique<Connection>();
  if (!options_.ca_bundle.empty()) {
    connection->authorities = ReadTextFile(options_.ca_bundle).value_or("");
  }
  return connection;
}

void HttpClient::KeepConnection(std::unique_ptr<Connection> connection) {
  constexpr std::size_t kIdleConnectionsMax = 64;
  constexpr std::chrono::seconds kIdleTimeMax(30);
  const std::chrono::nanoseconds now = MonotonicClock().Now();
  connection->idle_since = now;
  std::unique_ptr<Connection> surplus;  // Closed after the lock is released.
  MutexLock lock(mutex_);
  idle_.push_back(std::move(connection));
  if (idle_.size() > kIdleConnectionsMax || now - idle_.front()->idle_since > kIdleTimeMax) {
    surplus = std::move(idle_.front());
    idle_.erase(idle_.begin());
  }
}

Result<HttpResponse> HttpClient::Send(const HttpRequest& request) {
  std::unique_ptr<Connection> connection = TakeConnection();
  if (connection->curl == nullptr) {
    return Error{ErrorCode::kIo, "cannot start libcurl"};
  }
  Result<HttpResponse> response =
      Transfer(connection->curl.get(), options_, request, connection->authorities).Run();
  // After a failure, a new connection reads the CA bundle again, in case it was renewed.
  if (response) {
    KeepConnection(std::move(connection));
  }
  return response;
}

}  // namespace firn::s3
