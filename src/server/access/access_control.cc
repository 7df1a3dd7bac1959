// SPDX-License-Identifier: Apache-2.0
#include "server/access/access_control.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <utility>

#include "base/check.h"
#include "base/coding.h"
#include "replica/historical_reader.h"
#include "rpc/http/http_message.h"

namespace firn::server {

// --- Access control.

namespace {

constexpr std::string_view kTokenContext = "user token";
constexpr std::size_t kTokenSignatureBytes = 64;
constexpr std::string_view kHexDigits = "0123456789abcdef";

std::string ToHex(std::string_view bytes) {
  std::string text;
  for (const char byte : bytes) {
    text += kHexDigits[static_cast<unsigned char>(byte) >> 4];
    text += kHexDigits[static_cast<unsigned char>(byte) & 15];
  }
  return text;
}

// Binds a JWT to the user's password and to this cluster's nonce, and reveals neither.
std::string LoginDigest(const etcd::AuthState& state, const std::string& user) {
  const std::string bytes = SignedBytes(state, user);
  std::array<unsigned char, EVP_MAX_MD_SIZE> digest{};
  FIRN_CHECK(
      EVP_Digest(bytes.data(), bytes.size(), digest.data(), nullptr, EVP_sha256(), nullptr) == 1);
  return ToHex({reinterpret_cast<const char*>(digest.data()), 16});
}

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

std::optional<TokenClaims> VerifyLegacyToken(const std::string& token,
                                             const etcd::AuthState& state) {
  std::string user = token.substr(0, token.rfind('.'));
  if (!state.users.contains(user)) {
    return std::nullopt;
  }
  const std::string expected = MakeLegacyToken(state, user);
  const bool is_valid = expected.size() == token.size() &&
                        CRYPTO_memcmp(expected.data(), token.data(), token.size()) == 0;
  return is_valid ? std::optional(TokenClaims{.user = std::move(user)}) : std::nullopt;
}

}  // namespace

Access::Access(std::shared_ptr<const NodeProof> node)
    : denial_(node->is_for_administrator() ? Denial::kNone : Denial::kDenied),
      user_(node->name()),
      node_(std::move(node)) {}

const etcd::User* Access::FindUser() const {
  const auto user = state_->users.find(user_);
  return user == state_->users.end() ? nullptr : &user->second;
}

Access::Denial Access::May(etcd::Permission::Kind kind, const etcd::KeyInterval& keys) const {
  if (state_ == nullptr) {
    return denial_;
  }
  const etcd::User* user = FindUser();
  return user != nullptr && state_->Permits(*user, kind, keys) ? Denial::kNone : Denial::kDenied;
}

Access::Denial Access::MayAdminister() const {
  return state_ == nullptr || HasRole(etcd::kRootName) ? denial_ : Denial::kDenied;
}

bool Access::HasRole(std::string_view role) const {
  const etcd::User* user = state_ == nullptr ? nullptr : FindUser();
  return user != nullptr && user->HasRole(role);
}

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

bool AccessControl::CanIdentifyWithoutBlocking(const Credentials& caller) const {
  const std::uint64_t revision = replica_.etcd().state.auth_revision;
  {
    MutexLock lock(mutex_);
    if (known_.state == nullptr || known_.revision != revision) {
      return false;
    }
  }
  if (caller.token.empty()) {
    return true;
  }
  const std::optional<std::uint64_t> generation = keys_.GenerationInMemory();
  MutexLock lock(verified_mutex_);
  return generation &&
         verified_.basis == Basis{.revision = revision,
                                  .generation = *generation,
                                  .is_raised = level_.is_raised()} &&
         verified_.tokens.contains(caller.token);
}

Result<std::shared_ptr<const etcd::AuthState>> AccessControl::State() const {
  FIRN_TRY_ASSIGN(const Known known, Get());
  return known.state;
}

std::string TokenFrom(const std::string& token, const std::string& authorization) {
  constexpr std::string_view kBearer = "bearer ";
  const std::string& given = token.empty() ? authorization : token;
  const bool has_scheme =
      given.size() > kBearer.size() && EqualsIgnoringCase(given.substr(0, kBearer.size()), kBearer);
  return has_scheme ? given.substr(kBearer.size()) : given;
}

Result<Access> AccessControl::Identify(const Credentials& caller, bool is_admitted) const {
  if (!is_on()) {
    return Access();
  }
  FIRN_TRY_ASSIGN(const Known known, Get());
  const std::string& name = caller.certificate_name;
  if (caller.token.empty()) {
    return known.state->users.contains(name) ? Access(known.state, known.revision, name)
                                             : Access(Access::Denial::kNobody);
  }
  FIRN_TRY_ASSIGN(const std::optional<TokenClaims> claims, ClaimsOf(caller.token, known));
  const auto now = std::chrono::floor<std::chrono::seconds>(tokens_.clock.UnixNow());
  if (!claims || (!is_admitted && (now < claims->not_before || now >= claims->expires))) {
    return Access(Access::Denial::kBadToken);
  }
  if (!is_admitted && claims->auth_revision < known.revision) {
    return Access(Access::Denial::kOldRevision);
  }
  return Access(known.state, known.revision, claims->user);
}

Result<std::optional<TokenClaims>> AccessControl::ClaimsOf(const std::string& token,
                                                           const Known& known) const {
  FIRN_TRY_ASSIGN(const std::uint64_t generation, keys_.Generation());
  const Basis basis{
      .revision = known.revision, .generation = generation, .is_raised = level_.is_raised()};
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
  if (!claims && !basis.is_raised && !tokens_.jwt) {
    claims = VerifyLegacyToken(token, *known.state);
  }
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
  if (expiry.empty() && tokens_.ttl.count() != 0) {
    return std::optional<TokenClaims>();
  }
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
    claims.expires = std::chrono::seconds(static_cast<std::int64_t>(Decoder(expiry).Varint()));
  }
  return std::optional(std::move(claims));
}

Result<std::string> AccessControl::IssueToken(const etcd::AuthState& state,
                                              const std::string& user) const {
  constexpr std::chrono::milliseconds kCentury = std::chrono::years(100);  // Avoids overflow.
  const std::chrono::milliseconds ttl = tokens_.jwt ? tokens_.jwt->ttl() : tokens_.ttl;
  const auto expires =
      std::chrono::ceil<std::chrono::seconds>(tokens_.clock.UnixNow() + std::min(ttl, kCentury));
  if (tokens_.jwt) {
    return tokens_.jwt->Sign({.user = user,
                              .expires = expires,
                              .auth_revision = replica_.etcd().state.auth_revision,
                              .login = LoginDigest(state, user)});
  }
  if (!level_.is_raised() && !level_.Raise()) {
    return MakeLegacyToken(state, user);
  }
  std::string expiry;
  if (ttl.count() != 0) {
    PutVarint(expiry, static_cast<std::uint64_t>(expires.count()));
  }
  FIRN_TRY_ASSIGN(const std::string signature,
                  keys_.Sign(kTokenContext, SignedBytes(state, user) + expiry));
  return Encode(
      UserToken{.user = user, .node = replica_.identity().node, .signature = signature + expiry});
}

// --- User token.

namespace {

// Returns nullopt unless given two hex digits.
std::optional<char> ByteOf(std::string_view digits) {
  const std::size_t high = digits.size() == 2 ? kHexDigits.find(digits[0]) : std::string_view::npos;
  const std::size_t low = digits.size() == 2 ? kHexDigits.find(digits[1]) : std::string_view::npos;
  return high == std::string_view::npos || low == std::string_view::npos
             ? std::nullopt
             : std::optional(static_cast<char>(high << 4 | low));
}

std::optional<std::string> FromHex(std::string_view text) {
  std::string bytes;
  for (std::size_t i = 0; i < text.size(); i += 2) {
    const std::optional<char> byte = ByteOf(text.substr(i, 2));
    if (!byte) {
      return std::nullopt;
    }
    bytes += *byte;
  }
  return bytes;
}

std::string Escape(std::string_view name) {
  std::string text;
  for (const char c : name) {
    if (c > ' ' && c < 0x7F && c != '%') {
      text += c;
    } else {
      text += '%' + ToHex({&c, 1});
    }
  }
  return text;
}

std::optional<std::string> Unescape(std::string_view text) {
  std::string name;
  while (!text.empty()) {
    const bool is_escaped = text.front() == '%';
    const std::optional<char> byte = is_escaped ? ByteOf(text.substr(1, 2)) : text.front();
    if (!byte) {
      return std::nullopt;
    }
    name += *byte;
    text.remove_prefix(is_escaped ? 3 : 1);
  }
  return name;
}

// Removes and returns the part after the last dot.
std::optional<std::string_view> TakeLastPart(std::string_view& text) {
  const std::size_t point = text.rfind('.');
  if (point == std::string_view::npos) {
    return std::nullopt;
  }
  const std::string_view part = text.substr(point + 1);
  text = text.substr(0, point);
  return part;
}

}  // namespace

std::string Encode(const UserToken& token) {
  return Escape(token.user) + "." + std::to_string(token.node.value) + "." + ToHex(token.signature);
}

std::optional<UserToken> DecodeUserToken(std::string_view text) {
  const std::optional<std::string_view> hex = TakeLastPart(text);
  const std::optional<std::string_view> number = hex ? TakeLastPart(text) : std::nullopt;
  if (!number) {
    return std::nullopt;
  }
  UserToken token;
  const auto [end, error] =
      std::from_chars(number->data(), number->data() + number->size(), token.node.value);
  std::optional<std::string> user = Unescape(text);
  std::optional<std::string> signature = FromHex(*hex);
  if (error != std::errc() || end != number->data() + number->size() || !user || !signature) {
    return std::nullopt;
  }
  token.user = *std::move(user);
  token.signature = *std::move(signature);
  return token;
}

std::string SignedBytes(const etcd::AuthState& state, const std::string& user) {
  std::string bytes;
  PutString(bytes, user);
  PutString(bytes, state.users.find(user)->second.password_hash);
  PutString(bytes, state.nonce);
  return bytes;
}

std::string MakeLegacyToken(const etcd::AuthState& state, const std::string& user) {
  const std::string sealed = state.users.find(user)->second.password_hash + '\0' + user;
  std::array<unsigned char, EVP_MAX_MD_SIZE> digest{};
  unsigned int length = 0;
  HMAC(EVP_sha256(), state.nonce.data(), static_cast<int>(state.nonce.size()),
       reinterpret_cast<const unsigned char*>(sealed.data()), sealed.size(), digest.data(),
       &length);
  return user + "." + ToHex({reinterpret_cast<const char*>(digest.data()), length});
}

}  // namespace firn::server
