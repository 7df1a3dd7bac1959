// SPDX-License-Identifier: Apache-2.0
#include "net/socket.h"

#include <arpa/inet.h>
#include <netdb.h>
#include <netinet/in.h>
#include <openssl/err.h>
#include <openssl/x509.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <limits>
#include <memory>
#include <utility>

#include "base/check.h"
#include "env/posix_file_system.h"
#include "net/log.h"
#include "net/tls/certificates.h"

namespace firn::server {

// --- Stream socket.

namespace {

int LengthOf(std::size_t size) {
  return static_cast<int>(std::min<std::size_t>(size, std::numeric_limits<int>::max()));
}

}  // namespace

StreamSocket::StreamSocket(std::shared_ptr<AcceptedSocket> socket, const TlsContext& tls)
    : socket_(std::move(socket)) {
  if (tls && !socket_->protocols().plaintext) {
    tls_.reset(SSL_new(tls.get()));
    SSL_set_fd(tls_.get(), descriptor());
    SSL_set_accept_state(tls_.get());
  }
}

ssize_t StreamSocket::Read(std::span<char> buffer) {
  if (!tls_) {
    return posix::RetryOnEintr(
        [&] { return ::recv(descriptor(), buffer.data(), buffer.size(), 0); });
  }
  ERR_clear_error();
  const int result = SSL_read(tls_.get(), buffer.data(), LengthOf(buffer.size()));
  needs_writing_to_read_ = SSL_get_error(tls_.get(), result) == SSL_ERROR_WANT_WRITE;
  return ResultOf(result);
}

ssize_t StreamSocket::Write(std::string_view bytes) {
  if (!tls_) {
    return posix::RetryOnEintr(
        [&] { return ::send(descriptor(), bytes.data(), bytes.size(), MSG_NOSIGNAL); });
  }
  ERR_clear_error();
  return ResultOf(SSL_write(tls_.get(), bytes.data(), LengthOf(bytes.size())));
}

ssize_t StreamSocket::ResultOf(int result) {
  if (result > 0) {
    return result;
  }
  const int error = SSL_get_error(tls_.get(), result);
  if (error == SSL_ERROR_ZERO_RETURN) {
    return 0;
  }
  if (error == SSL_ERROR_SSL && SSL_get_state(tls_.get()) != TLS_ST_OK &&
      ERR_GET_REASON(ERR_peek_error()) != SSL_R_UNEXPECTED_EOF_WHILE_READING) {
    const long verdict = SSL_get_verify_result(tls_.get());
    handshake_failure_ = verdict == X509_V_OK ? ERR_reason_error_string(ERR_peek_error())
                                              : X509_verify_cert_error_string(verdict);
  }
  errno = error == SSL_ERROR_WANT_READ || error == SSL_ERROR_WANT_WRITE ? EAGAIN : ECONNRESET;
  return -1;
}

void StreamSocket::EndWriting() {
  if (tls_ && SSL_is_init_finished(tls_.get()) == 1) {
    ERR_clear_error();
    SSL_shutdown(tls_.get());
  }
  ::shutdown(descriptor(), SHUT_WR);
}

std::string StreamSocket::CertificateName() const {
  if (!tls_ || SSL_get_verify_result(tls_.get()) != X509_V_OK) {
    return {};
  }
  const TlsPolicy* policy = TlsPolicyOf(*SSL_get_SSL_CTX(tls_.get()));
  const X509* certificate = SSL_get0_peer_certificate(tls_.get());
  const bool names_users = policy == nullptr || policy->names_users;
  return certificate != nullptr && names_users ? CommonNameOf(*certificate) : "";
}

// --- Connection table.

AcceptedSocket::AcceptedSocket(posix::Descriptor descriptor)
    : descriptor_(std::move(descriptor)), address_(AddressOfPeer(descriptor_.get())) {}

AcceptedSocket::~AcceptedSocket() {
  if (table_ != nullptr) {
    MutexLock lock(table_->mutex_);
    table_->Remove(*this);
  }
  if (pool_ != nullptr) {
    pool_->Release();
  }
}

bool ConnectionTable::Admit(AcceptedSocket& socket) {
  const std::string client = NetworkOf(socket.address());
  MutexLock lock(mutex_);
  if (!HasRoomFor(client)) {
    EvictSilent();
    if (!HasRoomFor(client)) {
      return false;
    }
  }
  if (!AcquireDescriptor(socket)) {
    return false;
  }
  socket.table_ = shared_from_this();
  socket.admitted_at_ = clock_.Now();
  sockets_.insert(&socket);
  ++count_by_client_[client];
  return true;
}

bool ConnectionTable::HasRoomFor(const std::string& client) const {
  const std::size_t per_client =
      limits_.per_client != 0 ? limits_.per_client : limits_.total - limits_.total / 10;
  const auto found = count_by_client_.find(client);
  return sockets_.size() < limits_.total &&
         (found == count_by_client_.end() || found->second < per_client);
}

// An evicted connection frees its descriptor only later, in time for the client's next attempt.
bool ConnectionTable::AcquireDescriptor(AcceptedSocket& socket) {
  if (descriptors_.common == nullptr) {
    return true;
  }
  for (const auto* pool : {&descriptors_.own, &descriptors_.common}) {
    if ((*pool)->TryAcquire()) {
      socket.pool_ = *pool;
      return true;
    }
  }
  EvictSilent();
  if (descriptors_.spare != nullptr && descriptors_.spare->TryAcquire()) {
    socket.pool_ = descriptors_.spare;
    socket.is_spare_ = true;
  }
  return socket.is_spare_;
}

// The owner of an evicted socket sees it hang up and closes it.
void ConnectionTable::EvictSilent() {
  // In a flood every connection finds the table full; a search for each would cost too much.
  constexpr std::chrono::milliseconds kEvictionInterval{500};
  const std::chrono::nanoseconds now = clock_.Now();
  if (now < next_eviction_) {
    return;
  }
  next_eviction_ = now + kEvictionInterval;
  for (auto next = sockets_.begin(); next != sockets_.end();) {
    AcceptedSocket& socket = **next++;
    if (!socket.has_request_ && now - socket.admitted_at_ >= limits_.first_request_timeout) {
      ::shutdown(socket.descriptor(), SHUT_RDWR);
      Remove(socket);
    }
  }
}

void ConnectionTable::Remove(AcceptedSocket& socket) {
  if (sockets_.erase(&socket) > 0) {
    if (const auto found = count_by_client_.find(NetworkOf(socket.address()));
        --found->second == 0) {
      count_by_client_.erase(found);
    }
  }
}

// --- Socket address.

namespace {

Error BindError(const std::string& address, int error) {
  Error described = posix::SystemError("listen on", address, error);
  if (error == EADDRINUSE) {
    described.code = ErrorCode::kBusy;
  } else if (error == EADDRNOTAVAIL || error == EAFNOSUPPORT) {
    described.code = ErrorCode::kNotFound;
  }
  return described;
}

}  // namespace

bool operator==(const SocketAddress& a, const SocketAddress& b) {
  return a.length == b.length && std::memcmp(&a.storage, &b.storage, a.length) == 0;
}

void SocketAddress::SetPort(std::uint16_t port) {
  if (family() == AF_INET6) {
    reinterpret_cast<sockaddr_in6*>(&storage)->sin6_port = htons(port);
  } else {
    reinterpret_cast<sockaddr_in*>(&storage)->sin_port = htons(port);
  }
}

Result<std::vector<SocketAddress>> Resolve(const std::string& address) {
  const std::size_t colon = address.rfind(':');
  if (colon == std::string::npos || colon == 0 || colon + 1 == address.size()) {
    return Error{ErrorCode::kInvalidArgument, "listen on " + address + ": expected host:port"};
  }
  std::string host = address.substr(0, colon);
  if (host.front() == '[' && host.back() == ']') {
    host = host.substr(1, host.size() - 2);
  }
  addrinfo hints{};
  hints.ai_family = AF_UNSPEC;
  hints.ai_socktype = SOCK_STREAM;
  hints.ai_flags = AI_PASSIVE | AI_NUMERICSERV;
  addrinfo* head = nullptr;
  const int failed = ::getaddrinfo(host.c_str(), address.substr(colon + 1).c_str(), &hints, &head);
  if (failed != 0) {
    return Error{ErrorCode::kIo,
                 "listen on " + address + ": " + ::gai_strerror(failed) + "; check the host"};
  }
  const std::unique_ptr<addrinfo, decltype(&::freeaddrinfo)> list(head, &::freeaddrinfo);
  std::vector<SocketAddress> resolved;
  for (const addrinfo* at = list.get(); at != nullptr; at = at->ai_next) {
    SocketAddress one;
    std::memcpy(&one.storage, at->ai_addr, at->ai_addrlen);
    one.length = at->ai_addrlen;
    // A name that has two lines in /etc/hosts is found twice.
    if (std::ranges::find(resolved, one) == resolved.end()) {
      resolved.push_back(one);
    }
  }
  return resolved;
}

Result<posix::Descriptor> BindTo(const SocketAddress& at, const std::string& address) {
  posix::Descriptor socket(::socket(at.family(), SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  if (!socket.valid()) {
    return BindError(address, errno);
  }
  const int on = 1;
  ::setsockopt(socket.get(), SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
  if (at.family() == AF_INET6) {
    ::setsockopt(socket.get(), IPPROTO_IPV6, IPV6_V6ONLY, &on, sizeof on);
  }
  if (::bind(socket.get(), reinterpret_cast<const sockaddr*>(&at.storage), at.length) != 0) {
    return BindError(address, errno);
  }
  return socket;
}

std::uint16_t PortOf(const posix::Descriptor& socket) {
  sockaddr_storage bound{};
  socklen_t length = sizeof bound;
  if (::getsockname(socket.get(), reinterpret_cast<sockaddr*>(&bound), &length) != 0) {
    return 0;
  }
  return ntohs(bound.ss_family == AF_INET6
                   ? reinterpret_cast<const sockaddr_in6*>(&bound)->sin6_port
                   : reinterpret_cast<const sockaddr_in*>(&bound)->sin_port);
}

std::string StripHttpScheme(const std::string& address) {
  const bool is_url = address.starts_with("http://") || address.starts_with("https://");
  return address.substr(is_url ? address.find('/') + 2 : 0);
}

std::string WithPort(const std::string& address, std::uint16_t port) {
  return address.substr(0, address.rfind(':') + 1) + std::to_string(port);
}

std::string AddressOfPeer(int descriptor) {
  sockaddr_storage storage{};
  socklen_t size = sizeof storage;
  std::array<char, INET6_ADDRSTRLEN> text{};
  if (::getpeername(descriptor, reinterpret_cast<sockaddr*>(&storage), &size) != 0) {
    return {};
  }
  if (storage.ss_family == AF_INET) {
    sockaddr_in four{};
    std::memcpy(&four, &storage, sizeof four);
    ::inet_ntop(AF_INET, &four.sin_addr, text.data(), text.size());
  } else if (storage.ss_family == AF_INET6) {
    sockaddr_in6 six{};
    std::memcpy(&six, &storage, sizeof six);
    if (IN6_IS_ADDR_V4MAPPED(&six.sin6_addr)) {
      ::inet_ntop(AF_INET, &six.sin6_addr.s6_addr[12], text.data(), text.size());
    } else {
      ::inet_ntop(AF_INET6, &six.sin6_addr, text.data(), text.size());
    }
  }
  return text.data();
}

std::string NetworkOf(const std::string& address) {
  in6_addr six{};
  if (::inet_pton(AF_INET6, address.c_str(), &six) != 1) {
    return address;
  }
  std::fill_n(six.s6_addr + 8, 8, std::uint8_t{0});
  std::array<char, INET6_ADDRSTRLEN> text{};
  ::inet_ntop(AF_INET6, &six, text.data(), text.size());
  return text.data();
}

// --- Port reservation.

Result<PortReservation> PortReservation::Take(const std::string& address) {
  FIRN_TRY_ASSIGN(const std::vector<SocketAddress> resolved, Resolve(address));
  Result<posix::Descriptor> taken = BindTo(resolved.front(), address);
  for (std::size_t i = 1;
       i < resolved.size() && !taken && taken.error().code == ErrorCode::kNotFound; ++i) {
    taken = BindTo(resolved[i], address);
  }
  FIRN_TRY_ASSIGN(posix::Descriptor socket, std::move(taken));
  std::string bound = WithPort(address, PortOf(socket));
  return PortReservation(std::move(socket), std::move(bound));
}

// --- Server TLS.

namespace {

// `protocol` points to a std::string. Rejects clients that offer only others, per RFC 7301.
// NOLINTNEXTLINE(readability-function-size): as OpenSSL calls it.
int ChooseProtocol(SSL*, const unsigned char** chosen, unsigned char* size,
                   const unsigned char* offered, unsigned int offered_size, void* protocol) {
  const auto& name = *static_cast<const std::string*>(protocol);
  for (unsigned int i = 0; i < offered_size; i += 1U + offered[i]) {
    const std::string_view each(reinterpret_cast<const char*>(offered) + i + 1, offered[i]);
    if (each == name) {
      *chosen = offered + i + 1;
      *size = offered[i];
      return SSL_TLSEXT_ERR_OK;
    }
  }
  return SSL_TLSEXT_ERR_ALERT_FATAL;
}

Result<std::string> ReadPem(const std::string& path) {
  FIRN_TRY_ASSIGN(std::string text, ReadWholeFile(*PosixFileSystem(), path));
  if (text.find("-----BEGIN ") == std::string::npos) {
    return Error{ErrorCode::kInvalidArgument, path + " is not a PEM file"};
  }
  return text;
}

}  // namespace

Result<void> CheckTlsFiles(const TlsFiles& tls) {
  if (!tls.is_on()) {
    return {};
  }
  PemPair pair;
  FIRN_TRY_ASSIGN(pair.key, ReadPem(tls.key));
  FIRN_TRY_ASSIGN(pair.certificate, ReadPem(tls.certificate));
  if (!KeyMatchesCertificate(pair)) {
    return Error{ErrorCode::kInvalidArgument, tls.certificate + " and " + tls.key +
                                                  " are not a matching PEM certificate and key"};
  }
  if (!tls.authority.empty()) {
    FIRN_TRY(ReadPem(tls.authority));
  }
  const TlsContext trial(SSL_CTX_new(TLS_server_method()), SSL_CTX_free);
  return ApplyTlsPolicy(*trial, tls.policy);
}

Result<std::unique_ptr<ServerTls>> ServerTls::Load(Setup setup) {
  std::unique_ptr<ServerTls> tls(new ServerTls(std::move(setup)));
  if (tls->setup_.files.is_on()) {
    tls->read_ = tls->ReadFiles();
    FIRN_TRY_ASSIGN(tls->context_, tls->MakeContext());
  }
  return tls;
}

// The files are small and cached, so this costs about 1% of a handshake.
std::string ServerTls::ReadFiles() const {
  std::string all;
  for (const std::string* path :
       {&setup_.files.certificate, &setup_.files.key, &setup_.files.authority}) {
    const Result<std::string> text =
        path->empty() ? Result<std::string>("") : ReadWholeFile(*PosixFileSystem(), *path);
    all += (text ? *text : text.error().Describe()) + '\0';
  }
  return all;
}

// If a file changes between ReadFiles and MakeContext, the next connection reloads it.
TlsContext ServerTls::Get() {
  if (!setup_.files.is_on()) {
    return nullptr;
  }
  if (std::string now = ReadFiles(); now != read_) {
    read_ = std::move(now);
    if (Result<TlsContext> made = MakeContext()) {
      context_ = *std::move(made);
    } else {
      Log(LogLevel::kWarning, "certificate reload failed, keeping the previous one",
          {{"what", made.error().context}});
    }
  }
  return context_;
}

Result<TlsContext> ServerTls::MakeContext() const {
  const TlsFiles& files = setup_.files;
  TlsContext context(SSL_CTX_new(TLS_server_method()), SSL_CTX_free);
  SSL_CTX_set_min_proto_version(context.get(), TLS1_2_VERSION);
  FIRN_TRY(ApplyTlsPolicy(*context, files.policy));
  // Disables session resumption, so that every connection's certificate is verified.
  SSL_CTX_set_options(context.get(), SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_TICKET);
  SSL_CTX_set_session_cache_mode(context.get(), SSL_SESS_CACHE_OFF);
  SSL_CTX_set_num_tickets(context.get(), 0);
  SSL_CTX_set_mode(context.get(), SSL_MODE_ENABLE_PARTIAL_WRITE |
                                      SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER |
                                      SSL_MODE_RELEASE_BUFFERS);
  if (!setup_.protocol.empty()) {
    SSL_CTX_set_alpn_select_cb(context.get(), ChooseProtocol,
                               const_cast<std::string*>(&setup_.protocol));
  }
  ERR_clear_error();
  if (SSL_CTX_use_certificate_chain_file(context.get(), files.certificate.c_str()) != 1 ||
      SSL_CTX_use_PrivateKey_file(context.get(), files.key.c_str(), SSL_FILETYPE_PEM) != 1) {
    return Error{ErrorCode::kInvalidArgument, files.certificate + " and " + files.key +
                                                  " are not a matching certificate and key"};
  }
  if (setup_.client_certificates != ClientCertificates::kIgnored) {
    if (SSL_CTX_load_verify_locations(context.get(), files.authority.c_str(), nullptr) != 1) {
      return Error{ErrorCode::kInvalidArgument, files.authority + " contains no certificate"};
    }
    const bool is_required = setup_.client_certificates == ClientCertificates::kRequired;
    SSL_CTX_set_verify(context.get(),
                       SSL_VERIFY_PEER | (is_required ? SSL_VERIFY_FAIL_IF_NO_PEER_CERT : 0),
                       nullptr);
  }
  return context;
}

}  // namespace firn::server
