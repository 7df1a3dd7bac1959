// SPDX-License-Identifier: Apache-2.0
#include "net/tls_credentials.h"

#include <openssl/ssl.h>

#include <cstdint>
#include <map>
#include <optional>
#include <utility>

#include "base/check.h"
#include "base/mutex.h"
#include "base/text/timestamp.h"
#include "net/log.h"
#include "net/tls/certificate_expiry.h"
#include "net/tls/certificate_verifier.h"

namespace firn::net {
namespace {

// Usable contents of the files, with everything that is derived from them.
struct Loaded {
  const x509_st& certificate() const { return *SSL_CTX_get0_certificate(context.get()); }

  TlsContents contents;
  TlsContext context;
  std::optional<CertificateExpiry> expiry;

  Mutex mutex;
  std::map<std::pair<ClientCertificates, std::string>, TlsContext> variants FIRN_GUARDED_BY(mutex);
};

Result<std::shared_ptr<Loaded>> Parse(const TlsSetup& setup, TlsContents contents) {
  auto loaded = std::make_shared<Loaded>();
  FIRN_TRY_ASSIGN(loaded->context, MakeTlsContext(setup, contents));
  loaded->expiry = FirstExpiry(setup.files, contents);
  loaded->contents = std::move(contents);
  return loaded;
}

// Uses OpenSSL's clock, as verifiers do.
bool IsValidNow(const x509_st& certificate) {
  return X509_cmp_current_time(X509_get0_notBefore(&certificate)) < 0 &&
         X509_cmp_current_time(X509_get0_notAfter(&certificate)) > 0;
}

// Stores the result, and returns whether it is a failure that differs from the previous one.
bool IsNewFailure(Result<void>& previous, const Result<void>& result) {
  const bool is_new = !result && (previous || previous.error().context != result.error().context);
  previous = result;
  return is_new;
}

}  // namespace

class TlsCredentials::State {
 public:
  explicit State(TlsSetup setup) : setup_(std::move(setup)) {}

  const TlsSetup& setup() const { return setup_; }

  std::shared_ptr<Loaded> in_use() const FIRN_EXCLUDES(mutex_) {
    const MutexLock lock(mutex_);
    FIRN_CHECK(in_use_ != nullptr, setup_.files.certificate);
    return in_use_;
  }

  Result<void> failure() const FIRN_EXCLUDES(mutex_) {
    const MutexLock lock(mutex_);
    return list_result_ ? files_result_ : list_result_;
  }

  void SetCheck(CertificateCheck check) FIRN_EXCLUDES(mutex_) {
    const MutexLock lock(mutex_);
    check_.swap(check);
  }

  Result<void> Load() FIRN_EXCLUDES(mutex_);
  void RefreshFiles() FIRN_EXCLUDES(mutex_);
  void CheckList() FIRN_EXCLUDES(mutex_);

 private:
  // Returns `previous` if the files still have its contents.
  Result<std::shared_ptr<Loaded>> ReadSuccessor(std::shared_ptr<Loaded> previous) const
      FIRN_EXCLUDES(mutex_);

  const TlsSetup setup_;
  mutable Mutex mutex_;
  std::shared_ptr<Loaded> in_use_ FIRN_GUARDED_BY(mutex_);
  CertificateCheck check_ FIRN_GUARDED_BY(mutex_);
  Result<void> files_result_ FIRN_GUARDED_BY(mutex_);
  Result<void> list_result_ FIRN_GUARDED_BY(mutex_);
  // Reads are numbered, so that a slow one cannot undo a later one.
  std::uint64_t reads_begun_ FIRN_GUARDED_BY(mutex_) = 0;
  std::uint64_t read_applied_ FIRN_GUARDED_BY(mutex_) = 0;
};

Result<void> TlsCredentials::State::Load() {
  {
    const MutexLock lock(mutex_);
    if (in_use_ != nullptr) {
      return {};
    }
  }
  FIRN_TRY(CheckRevocationList(setup_.files.policy));
  FIRN_TRY_ASSIGN(TlsContents contents, ReadTlsFiles(setup_.files));
  FIRN_TRY_ASSIGN(std::shared_ptr<Loaded> loaded, Parse(setup_, std::move(contents)));
  const MutexLock lock(mutex_);
  if (in_use_ == nullptr) {
    in_use_ = std::move(loaded);
  }
  return {};
}

Result<std::shared_ptr<Loaded>> TlsCredentials::State::ReadSuccessor(
    std::shared_ptr<Loaded> previous) const {
  if (const Result<TlsContents> read = ReadTlsFiles(setup_.files);
      read && *read == previous->contents) {
    return previous;
  }
  // Kubernetes replaces all files at once, by a symbolic link. The first read may have seen some
  // files before that moment and some after it.
  FIRN_TRY_ASSIGN(TlsContents contents, ReadTlsFiles(setup_.files));
  // OpenSSL would wait for the password on the terminal, and no later renewal would be seen.
  if (contents.key.contains("ENCRYPTED")) {
    return Error{ErrorCode::kInvalidArgument,
                 setup_.files.key +
                     " is encrypted, and a running node cannot ask for its password: decrypt it"};
  }
  FIRN_TRY_ASSIGN(std::shared_ptr<Loaded> next, Parse(setup_, std::move(contents)));
  // A certificate that is not valid yet is taken by the first look after its start.
  if (IsValidNow(previous->certificate()) && !IsValidNow(next->certificate())) {
    return Error{ErrorCode::kInvalidArgument,
                 setup_.files.certificate +
                     " has expired, or is not valid yet: renew it, or check this machine's clock"};
  }
  // A node may start with a certificate that its peers reject, but never switches to one.
  if (setup_.role == TlsRole::kPeer && CheckPeerKeyUsage(*previous->context)) {
    FIRN_TRY(CheckPeerKeyUsage(*next->context));
  }
  CertificateCheck check;
  {
    const MutexLock lock(mutex_);
    check = check_;
  }
  if (check) {
    FIRN_TRY(check(next->certificate()));
  }
  return next;
}

void TlsCredentials::State::RefreshFiles() {
  std::uint64_t number = 0;
  {
    const MutexLock lock(mutex_);
    number = ++reads_begun_;
  }
  const Result<std::shared_ptr<Loaded>> read = ReadSuccessor(in_use());
  bool has_switched = false;
  bool is_new_failure = false;
  {
    const MutexLock lock(mutex_);
    if (number < read_applied_) {
      return;
    }
    read_applied_ = number;
    is_new_failure = IsNewFailure(files_result_, read ? Result<void>() : read.error());
    has_switched = read && (*read)->contents != in_use_->contents;
    if (has_switched) {
      in_use_ = *read;
    }
  }
  if (is_new_failure) {
    Log(LogLevel::kWarning, "certificate reload failed, keeping the previous one",
        {{"what", read.error().context}});
  } else if (has_switched) {
    const std::optional<CertificateExpiry>& expiry = (*read)->expiry;
    Log(LogLevel::kInfo, "reloaded certificates",
        {{"port", setup_.role == TlsRole::kPeer ? "peer" : "client"},
         {"file", setup_.files.certificate},
         {"expires", expiry ? text::Timestamp(expiry->at) : "never"}});
  }
}

// Each handshake reads the list itself, and fails without it: the previous list may lack the very
// certificate that the operator has tried to revoke.
void TlsCredentials::State::CheckList() {
  Result<void> checked = CheckRevocationList(setup_.files.policy);
  if (!checked) {
    checked = Error{checked.error().code,
                    checked.error().context +
                        "; new connections with a certificate are refused until it is repaired"};
  }
  bool is_new_failure = false;
  {
    const MutexLock lock(mutex_);
    is_new_failure = IsNewFailure(list_result_, checked);
  }
  if (is_new_failure) {
    Log(LogLevel::kWarning, "failed to reload certificates", {{"why", checked.error().context}});
  }
}

TlsCredentials::TlsCredentials(const TlsSetup& setup)
    : state_(setup.files.is_on() ? std::make_shared<State>(setup) : nullptr) {}

TlsCredentials TlsCredentials::ForClients(const TlsFiles& files, ClientCertificates policy) {
  return TlsCredentials(TlsSetup{.files = files, .client_certificates = policy});
}

TlsCredentials TlsCredentials::ForPeers(const TlsFiles& files) {
  return TlsCredentials(TlsSetup{.role = TlsRole::kPeer,
                                 .files = files,
                                 .client_certificates = ClientCertificates::kRequired});
}

const TlsFiles& TlsCredentials::files() const {
  static const TlsFiles& none = *new TlsFiles();  // Never destroyed: threads may outlive main.
  return is_on() ? state_->setup().files : none;
}

Result<void> TlsCredentials::Load() const { return is_on() ? state_->Load() : Result<void>(); }

void TlsCredentials::Refresh() const {
  if (is_on()) {
    state_->RefreshFiles();
  }
}

Result<void> TlsCredentials::Reload() const {
  if (!is_on()) {
    return {};
  }
  state_->RefreshFiles();
  state_->CheckList();
  return state_->failure();
}

Result<void> TlsCredentials::Require(CertificateCheck check) const {
  if (!is_on()) {
    return {};
  }
  FIRN_TRY(check(state_->in_use()->certificate()));
  state_->SetCheck(std::move(check));
  return {};
}

TlsContext TlsCredentials::context() const { return is_on() ? state_->in_use()->context : nullptr; }

TlsContents TlsCredentials::contents() const {
  return is_on() ? state_->in_use()->contents : TlsContents();
}

CertificateStatus TlsCredentials::status() const {
  if (!is_on()) {
    return {};
  }
  const Result<void> reloaded = state_->failure();
  return {.file = files().certificate,
          .expiry = state_->in_use()->expiry,
          .reload_error = reloaded ? "" : reloaded.error().context};
}

Result<TlsContext> TlsCredentials::ContextFor(ClientCertificates policy,
                                              const std::string& protocol) const {
  const std::shared_ptr<Loaded> loaded = state_->in_use();
  const MutexLock lock(loaded->mutex);
  TlsContext& variant = loaded->variants[{policy, protocol}];
  if (variant == nullptr) {
    TlsSetup setup = state_->setup();
    setup.client_certificates = policy;
    setup.protocol = protocol;
    FIRN_TRY_ASSIGN(variant, MakeTlsContext(setup, loaded->contents));
  }
  return variant;
}

}  // namespace firn::net
