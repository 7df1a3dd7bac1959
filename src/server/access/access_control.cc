// SPDX-License-Identifier: Apache-2.0
#include "server/access/access_control.h"

#include <utility>

#include "base/check.h"
#include "base/coding.h"
#include "db/engine.h"
#include "replica/state/historical_reader.h"
#include "server/access/user_token.h"

namespace firn::server {

namespace {

constexpr std::string_view kTokenContext = "user token";
constexpr std::size_t kTokenSignatureBytes = 64;
std::optional<TokenClaims> VerifyJwt(const JwtCodec& jwt, const std::string& token,
                                     const etcd::AuthState& state) {
  std::optional<TokenClaims> claims = jwt.Verify(token);
  if (!claims || !state.users.contains(claims->user)) {
    return std::nullopt;
  }
  if (!claims->login.empty()) {  // Unrelated auth changes need not invalidate it.
    claims->auth_revision = UINT64_MAX;
    return claims->login == LoginDigest(state, claims->user) ? claims : std::nullopt;
  }
  // Enabling auth takes a revision here but not in etcd, where a token may be signed beforehand.
  // The nonce ends with the revision before it.
  if (state.nonce.ends_with(etcd::BigEndian(claims->auth_revision))) {
    ++claims->auth_revision;
  }
  return claims;
}

Access AccessWithoutUsers(const Credentials& caller) {
  return caller.is_trusted ? Access() : Access(Access::Denial::kStranger);
}

}  // namespace

// Reads the revision first, so the state is at least that recent.
Result<AccessControl::Known> AccessControl::Get() const {
  const EtcdNow now = replica_.etcd();
  {
    MutexLock lock(mutex_);
    if (known_.state != nullptr && known_.revision == now.state.auth_revision) {
      return known_;
    }
  }
  FIRN_TRY_ASSIGN(etcd::AuthState state,
                  etcd::ReadAuth(HistoricalReader(now.engine, now.engine->TakeSnapshot())));
  const Known read{.revision = now.state.auth_revision,
                   .state = std::make_shared<const etcd::AuthState>(std::move(state))};
  MutexLock lock(mutex_);
  known_ = read;
  return read;
}

bool AccessControl::UpdateCopy(Known& copy) const {
  const std::uint64_t revision = replica_.etcd().state.auth_revision;
  if (copy.state != nullptr && copy.revision == revision) [[likely]] {
    return true;
  }
  copy = {};
  MutexLock lock(mutex_);
  if (known_.state == nullptr || known_.revision != revision) {
    return false;
  }
  // Every call holds the state, so the copy gets a reference count of its own.
  copy = {.revision = revision, .state = {std::make_shared<Known>(known_), known_.state.get()}};
  return true;
}

const TokenClaims* AccessControl::FindClaims(const std::string& token, std::uint64_t revision,
                                             Verified& copy) const {
  const std::optional<std::uint64_t> generation = keys_.GenerationInMemory();
  if (!generation) {
    return nullptr;
  }
  const Basis basis{.revision = revision, .generation = *generation};
  if (copy.basis != basis || copy.tokens.size() > kVerifiedPerThreadMax) {
    copy = {.basis = basis, .tokens = {}};
  }
  if (const auto found = copy.tokens.find(token); found != copy.tokens.end()) [[likely]] {
    return &found->second;
  }
  MutexLock lock(verified_mutex_);
  const auto found = verified_.tokens.find(token);
  return verified_.basis == basis && found != verified_.tokens.end()
             ? &copy.tokens.insert(*found).first->second
             : nullptr;
}

std::optional<Access> AccessControl::IdentifyInMemory(const Credentials& caller,
                                                      bool is_admitted) const {
  if (!is_on()) {
    return AccessWithoutUsers(caller);
  }
  ThreadCache& cache = thread_caches_.OfThisThread();
  MutexLock lock(cache.mutex);
  if (!UpdateCopy(cache.known)) {
    return std::nullopt;
  }
  if (caller.token.empty()) {
    return AccessByCertificate(caller.certificate_name, cache.known);
  }
  const TokenClaims* claims = FindClaims(caller.token, cache.known.revision, cache.verified);
  const std::chrono::seconds now = Now();
  if (claims == nullptr || (claims->deadline != nullptr && claims->deadline->HasPassed(now))) {
    return std::nullopt;
  }
  return AccessByClaims(*claims, cache.known, is_admitted, now);
}

Result<std::shared_ptr<const etcd::AuthState>> AccessControl::State() const {
  FIRN_TRY_ASSIGN(const Known known, Get());
  return known.state;
}

Result<Access> AccessControl::Identify(const Credentials& caller, bool is_admitted) const {
  if (!is_on()) {
    return AccessWithoutUsers(caller);
  }
  FIRN_TRY_ASSIGN(const Known known, Get());
  if (caller.token.empty()) {
    return AccessByCertificate(caller.certificate_name, known);
  }
  FIRN_TRY_ASSIGN(const std::optional<TokenClaims> claims, ClaimsOf(caller.token, known));
  if (!claims) {
    return Access(Access::Denial::kBadToken);
  }
  const std::chrono::seconds now = Now();
  if (claims->deadline != nullptr) {
    FIRN_TRY(idle_tokens_.Refresh(*claims->deadline, now));
  }
  return AccessByClaims(*claims, known, is_admitted, now);
}

Result<Access> AccessControl::IdentifyJoiner(const Credentials& caller) const {
  if (!is_on() || caller.token.empty() || tokens_.has_peer_ca || !caller.is_trusted) {
    return Identify(caller);
  }
  FIRN_TRY_ASSIGN(const Known known, Get());
  FIRN_TRY_ASSIGN(std::optional<TokenClaims> claims, ClaimsOf(caller.token, known));
  if (!claims) {
    return Access(Access::Denial::kBadToken);
  }
  claims->deadline = nullptr;
  return AccessByClaims(*claims, known, /*is_admitted=*/false, Now());
}

Access AccessControl::AccessByCertificate(const std::string& name, const Known& known) {
  return known.state->users.contains(name) ? Access(known.state, known.revision, name)
                                           : Access(Access::Denial::kNobody);
}

std::chrono::seconds AccessControl::Now() const {
  return std::chrono::floor<std::chrono::seconds>(tokens_.clock.UnixNow());
}

Access AccessControl::AccessByClaims(const TokenClaims& claims, const Known& known,
                                     bool is_admitted, std::chrono::seconds now) const {
  const bool is_idle = claims.deadline != nullptr && !idle_tokens_.Use(*claims.deadline, now);
  if (!is_admitted && (is_idle || now < claims.not_before || now >= claims.expires)) {
    return Access(Access::Denial::kBadToken);
  }
  if (!is_admitted && claims.auth_revision < known.revision) {
    return Access(Access::Denial::kOldRevision);
  }
  const JwtExpiry expiry{.clock = tokens_.jwt ? &tokens_.clock : nullptr,
                         .time = claims.expires,
                         .spares_watches = tokens_.acts_as_etcd};
  return {known.state, known.revision, claims.user, expiry};
}

Result<std::optional<TokenClaims>> AccessControl::ClaimsOf(const std::string& token,
                                                           const Known& known) const {
  FIRN_TRY_ASSIGN(const std::uint64_t generation, keys_.Generation());
  const Basis basis{.revision = known.revision, .generation = generation};
  {
    MutexLock lock(verified_mutex_);
    if (verified_.basis != basis) {
      verified_ = {.basis = basis, .tokens = {}};
    }
    if (const auto found = verified_.tokens.find(token); found != verified_.tokens.end()) {
      return std::optional(found->second);
    }
  }
  FIRN_TRY_ASSIGN(std::optional<TokenClaims> claims, Verify(token, known));
  MutexLock lock(verified_mutex_);
  if (claims && verified_.basis == basis) {
    if (verified_.tokens.size() >= kVerifiedMax) {
      verified_.tokens.clear();
    }
    verified_.tokens.emplace(token, *claims);
  }
  return claims;
}

Result<std::optional<TokenClaims>> AccessControl::Verify(const std::string& token,
                                                         const Known& known) const {
  if (tokens_.jwt) {
    return VerifyJwt(*tokens_.jwt, token, *known.state);
  }
  const std::optional<UserToken> parts = DecodeUserToken(token);
  if (!parts || !known.state->users.contains(parts->user)) {
    return std::optional<TokenClaims>();
  }
  const std::string signature = parts->signature.substr(0, kTokenSignatureBytes);
  const std::string expiry = parts->signature.substr(signature.size());
  const std::string bytes = SignedBytes(*known.state, parts->user) + expiry;
  TokenClaims claims{.user = parts->user};
  FIRN_TRY_ASSIGN(const bool is_signed, keys_.Verify(parts->node, kTokenContext, bytes, signature));
  if (!is_signed) {
    // A token expires when its issuer leaves, so only the streams that it has opened continue.
    FIRN_TRY_ASSIGN(const bool was_signed,
                    keys_.VerifyEvenIfRemoved(parts->node, kTokenContext, bytes, signature));
    claims.expires = std::chrono::seconds::min();
    return was_signed ? std::optional(std::move(claims)) : std::nullopt;
  }
  if (!expiry.empty()) {
    const std::chrono::seconds first(static_cast<std::int64_t>(Decoder(expiry).Varint()));
    claims.deadline = std::make_shared<TokenDeadline>(signature, first);
  } else if (tokens_.refuses_endless_tokens) {
    return std::optional<TokenClaims>();
  } else if (tokens_.ttl.count() != 0) {
    claims.deadline = std::make_shared<TokenDeadline>(signature, std::nullopt);
  }
  return std::optional(std::move(claims));
}

Result<std::string> AccessControl::IssueToken(const etcd::AuthState& state,
                                              const std::string& user) const {
  if (tokens_.jwt) {
    const auto expires = Now() + std::chrono::ceil<std::chrono::seconds>(tokens_.jwt->ttl()) +
                         std::chrono::seconds(1);  // Now() is rounded down.
    return tokens_.jwt->Sign({.user = user,
                              .expires = expires,
                              .auth_revision = replica_.etcd().state.auth_revision,
                              .login = LoginDigest(state, user)});
  }
  std::string expiry;
  if (tokens_.ttl.count() != 0) {
    PutVarint(expiry, static_cast<std::uint64_t>(DeadlineAfter(Now(), tokens_.ttl).count()));
  }
  FIRN_TRY_ASSIGN(const std::string signature,
                  keys_.Sign(kTokenContext, SignedBytes(state, user) + expiry));
  return Encode(
      UserToken{.user = user, .node = replica_.identity().node, .signature = signature + expiry});
}

}  // namespace firn::server
