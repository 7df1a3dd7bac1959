// SPDX-License-Identifier: Apache-2.0
#include "server/access/jwt.h"

#include <openssl/crypto.h>
#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/rsa.h>

#include <algorithm>
#include <map>
#include <utility>

#include "base/check.h"
#include "base/duration.h"
#include "base/text/base64.h"
#include "env/text_file.h"
#include "json/json_value.h"
#include "json/json_view.h"
#include "net/tls/openssl.h"

namespace firn::server {

struct SignMethod {
  std::string_view name;
  int key_type;
  const char* digest;
  int curve_bits = 0;
};

namespace {

unsigned char* MutableBytes(std::string& text) {
  return reinterpret_cast<unsigned char*>(text.data());
}

// Returns "" unless the part is a canonical encoding.
std::string DecodePart(std::string_view part) { return text::ParseBase64Url(part).value_or(""); }

// A JWT holds an ECDSA signature as two integers of `width` bytes; OpenSSL uses DER.
using EcdsaSignature = std::unique_ptr<ECDSA_SIG, net::openssl::FreeWith<ECDSA_SIG_free>>;

std::string EcdsaFromDer(std::string_view der, int width) {
  const unsigned char* in = net::openssl::Bytes(der);
  const EcdsaSignature parsed(d2i_ECDSA_SIG(nullptr, &in, std::ssize(der)));
  FIRN_CHECK(parsed != nullptr);
  std::string raw(2 * static_cast<std::size_t>(width), '\0');
  BN_bn2binpad(ECDSA_SIG_get0_r(parsed.get()), MutableBytes(raw), width);
  BN_bn2binpad(ECDSA_SIG_get0_s(parsed.get()), MutableBytes(raw) + width, width);
  return raw;
}

// Returns "" if the length is wrong.
std::string EcdsaToDer(std::string_view raw, int width) {
  const EcdsaSignature parsed(ECDSA_SIG_new());
  if (parsed == nullptr || raw.size() != 2 * static_cast<std::size_t>(width) ||
      ECDSA_SIG_set0(parsed.get(), BN_bin2bn(net::openssl::Bytes(raw), width, nullptr),
                     BN_bin2bn(net::openssl::Bytes(raw) + width, width, nullptr)) != 1) {
    return {};
  }
  std::string der(static_cast<std::size_t>(i2d_ECDSA_SIG(parsed.get(), nullptr)), '\0');
  unsigned char* out = MutableBytes(der);
  i2d_ECDSA_SIG(parsed.get(), &out);
  return der;
}

// Clamps the claim to a range that is safe to convert. Returns nullopt if it is not a number.
std::optional<std::int64_t> NumericClaim(const JsonView& claims, const char* name,
                                         std::optional<std::int64_t> if_missing) {
  const JsonView claim = claims[name];
  if (const std::optional<double> number = claim.Number()) {
    return static_cast<std::int64_t>(std::clamp(*number, 0.0, 1e18));
  }
  return claim.exists() ? std::nullopt : if_missing;
}

constexpr SignMethod kSignMethods[] = {
    {"HS256", EVP_PKEY_HMAC, "SHA256"},    {"HS384", EVP_PKEY_HMAC, "SHA384"},
    {"HS512", EVP_PKEY_HMAC, "SHA512"},    {"RS256", EVP_PKEY_RSA, "SHA256"},
    {"RS384", EVP_PKEY_RSA, "SHA384"},     {"RS512", EVP_PKEY_RSA, "SHA512"},
    {"PS256", EVP_PKEY_RSA, "SHA256"},     {"PS384", EVP_PKEY_RSA, "SHA384"},
    {"PS512", EVP_PKEY_RSA, "SHA512"},     {"ES256", EVP_PKEY_EC, "SHA256", 256},
    {"ES384", EVP_PKEY_EC, "SHA384", 384}, {"ES512", EVP_PKEY_EC, "SHA512", 521},
    {"EdDSA", EVP_PKEY_ED25519, nullptr}};

Error BadTokenSetting(const std::string& what) { return {ErrorCode::kInvalidArgument, what}; }

using JwtOptions = std::map<std::string, std::string>;

// Parses ",name=value,name=value".
Result<JwtOptions> ParseJwtOptions(std::string_view text) {
  JwtOptions options;
  while (!text.empty()) {
    const std::string option(text.substr(1, text.find(',', 1) - 1));
    text.remove_prefix(1 + option.size());
    const std::string name = option.substr(0, option.find('='));
    const bool is_known =
        name == "sign-method" || name == "priv-key" || name == "pub-key" || name == "ttl";
    if (!is_known || name == option ||
        !options.emplace(name, option.substr(name.size() + 1)).second) {
      return BadTokenSetting("invalid option '" + name +
                             "': use sign-method=, priv-key=, pub-key= and ttl=, once each");
    }
  }
  return options;
}

// Go's syntax, such as "90s" or "1h30m0s".
Result<std::chrono::milliseconds> ParseJwtTtl(const std::string& text) {
  constexpr std::chrono::milliseconds kTtlMax{9'999'999'999'999};
  if (const auto ttl = ParseDuration(text, DurationSyntax::kGo, kTtlMax); ttl && ttl->count() > 0) {
    return *ttl;
  }
  return BadTokenSetting("ttl '" + text +
                         "' is not a positive duration: use a value like 90s or 5m");
}

// A public key may also be given as a certificate.
net::openssl::Key ParseJwtKey(const SignMethod& method, const std::string& bytes, bool is_private) {
  if (method.key_type == EVP_PKEY_HMAC) {
    return net::openssl::Key(is_private && !bytes.empty()
                                 ? EVP_PKEY_new_raw_private_key(EVP_PKEY_HMAC, nullptr,
                                                                net::openssl::Bytes(bytes),
                                                                bytes.size())
                                 : nullptr);
  }
  const auto open = [&bytes] {
    return net::openssl::Bio(BIO_new_mem_buf(bytes.data(), static_cast<int>(bytes.size())));
  };
  pem_password_cb* const no_prompt = [](char*, int, int, void*) { return -1; };
  if (is_private) {
    return net::openssl::Key(PEM_read_bio_PrivateKey(open().get(), nullptr, no_prompt, nullptr));
  }
  const net::openssl::Certificate certificate(
      PEM_read_bio_X509(open().get(), nullptr, no_prompt, nullptr));
  return net::openssl::Key(certificate
                               ? X509_get_pubkey(certificate.get())
                               : PEM_read_bio_PUBKEY(open().get(), nullptr, no_prompt, nullptr));
}

// Returns null if there is no path.
Result<net::openssl::Key> LoadJwtKey(const SignMethod& method, const std::string& path,
                                     bool is_private) {
  if (path.empty()) {
    return net::openssl::Key();
  }
  // An HMAC key is binary.
  const Result<std::string> bytes =
      method.key_type == EVP_PKEY_HMAC ? ReadSavedBytes(path) : ReadTextFile(path);
  if (!bytes) {
    return BadTokenSetting("cannot read a key: " + bytes.error().Describe());
  }
  net::openssl::Key key = ParseJwtKey(method, *bytes, is_private);
  ERR_clear_error();
  if (key == nullptr ||
      (method.key_type != EVP_PKEY_HMAC && EVP_PKEY_get_base_id(key.get()) != method.key_type) ||
      (method.curve_bits != 0 && EVP_PKEY_get_bits(key.get()) != method.curve_bits)) {
    return BadTokenSetting(path + " holds no " + (is_private ? "unencrypted private" : "public") +
                           " key for " + std::string(method.name) +
                           ": change the file or sign-method");
  }
  return key;
}

}  // namespace

class JwtCodec::Signer {
 public:
  Signer(const SignMethod& method, net::openssl::Key key, bool is_private)
      : method_(method), key_(std::move(key)), is_private_(is_private) {}

  std::string_view algorithm() const { return method_.name; }

  Result<std::string> Sign(std::string_view text) const {
    if (!is_private_) {
      return Error{ErrorCode::kUnsupported, "auth: token signing attempted with verify-only key"};
    }
    const net::openssl::DigestContext context =
        Begin(EVP_DigestSignInit_ex, RSA_PSS_SALTLEN_DIGEST);
    auto size = static_cast<std::size_t>(std::max(EVP_PKEY_get_size(key_.get()), EVP_MAX_MD_SIZE));
    std::string signature(size, '\0');
    if (context == nullptr || EVP_DigestSign(context.get(), MutableBytes(signature), &size,
                                             net::openssl::Bytes(text), text.size()) != 1) {
      return net::openssl::OpenSslFailed("sign a token");
    }
    signature.resize(size);
    return curve_bytes() != 0 ? EcdsaFromDer(signature, curve_bytes()) : signature;
  }

  bool Verify(std::string_view text, std::string signature) const {
    if (method_.key_type == EVP_PKEY_HMAC) {
      const Result<std::string> mac = Sign(text);
      return mac && mac->size() == signature.size() &&
             CRYPTO_memcmp(mac->data(), signature.data(), signature.size()) == 0;
    }
    if (curve_bytes() != 0) {
      signature = EcdsaToDer(signature, curve_bytes());
    }
    const net::openssl::DigestContext context =
        Begin(EVP_DigestVerifyInit_ex, RSA_PSS_SALTLEN_AUTO);
    const bool is_valid =
        context != nullptr &&
        EVP_DigestVerify(context.get(), net::openssl::Bytes(signature), signature.size(),
                         net::openssl::Bytes(text), text.size()) == 1;
    ERR_clear_error();
    return is_valid;
  }

 private:
  int curve_bytes() const { return (method_.curve_bits + 7) / 8; }

  // Returns null on failure.
  net::openssl::DigestContext Begin(decltype(&EVP_DigestSignInit_ex) initialize,
                                    int salt_length) const {
    net::openssl::DigestContext context(EVP_MD_CTX_new());
    EVP_PKEY_CTX* options = nullptr;
    if (context == nullptr || initialize(context.get(), &options, method_.digest, nullptr, nullptr,
                                         key_.get(), nullptr) != 1) {
      return nullptr;
    }
    if (method_.name.starts_with("PS") &&
        (EVP_PKEY_CTX_set_rsa_padding(options, RSA_PKCS1_PSS_PADDING) <= 0 ||
         EVP_PKEY_CTX_set_rsa_pss_saltlen(options, salt_length) <= 0)) {
      return nullptr;
    }
    return context;
  }

  const SignMethod method_;
  const net::openssl::Key key_;
  const bool is_private_;
};

Result<std::optional<JwtCodec>> JwtCodec::FromSetting(std::string_view setting) {
  const std::string type(setting.substr(0, setting.find(',')));
  if (setting.empty() || setting == "simple") {
    return std::optional<JwtCodec>();
  }
  if (type != "jwt") {
    return BadTokenSetting("use 'simple' or 'jwt,sign-method=RS256,priv-key=FILE'");
  }
  FIRN_TRY_ASSIGN(JwtOptions options, ParseJwtOptions(setting.substr(type.size())));
  const auto* method =
      std::ranges::find(kSignMethods, std::string_view(options["sign-method"]), &SignMethod::name);
  if (method == std::end(kSignMethods)) {
    return BadTokenSetting("unknown sign-method '" + options["sign-method"] +
                           "': use EdDSA, or RS, PS, ES or HS followed by 256, 384 or 512");
  }
  JwtCodec codec;
  FIRN_TRY_ASSIGN(codec.ttl_, ParseJwtTtl(options["ttl"].empty() ? "5m" : options["ttl"]));
  FIRN_TRY_ASSIGN(net::openssl::Key private_key, LoadJwtKey(*method, options["priv-key"], true));
  FIRN_TRY_ASSIGN(net::openssl::Key public_key, LoadJwtKey(*method, options["pub-key"], false));
  if (!private_key && !public_key) {
    return BadTokenSetting("no key: set priv-key to issue tokens, or pub-key to only verify them");
  }
  if (private_key && public_key && EVP_PKEY_eq(private_key.get(), public_key.get()) != 1) {
    return BadTokenSetting("pub-key does not match priv-key: use the keys of one pair");
  }
  const bool is_private = private_key != nullptr;
  codec.signer_ = std::make_shared<const Signer>(
      *method, std::move(is_private ? private_key : public_key), is_private);
  return std::optional(std::move(codec));
}

Result<std::string> JwtCodec::Sign(const TokenClaims& claims) const {
  const auto encode = [](const JsonObject& json) { return text::Base64Url(json.Text()); };
  const std::string text = encode({{"alg", signer_->algorithm()}, {"typ", "JWT"}}) + "." +
                           encode({{"exp", claims.expires.count()},
                                   {"firn_login", claims.login},
                                   {"revision", claims.auth_revision},
                                   {"username", claims.user}});
  FIRN_TRY_ASSIGN(const std::string signature, signer_->Sign(text));
  return text + "." + text::Base64Url(signature);
}

// Parses no JSON until the signature is verified.
std::optional<TokenClaims> JwtCodec::Verify(std::string_view token) const {
  const std::string_view text = token.substr(0, token.rfind('.'));
  if (std::ranges::count(token, '.') != 2 ||
      !signer_->Verify(text, DecodePart(token.substr(text.size() + 1)))) {
    return std::nullopt;
  }
  const std::size_t dot = text.find('.');
  const auto header = JsonView::Parse(DecodePart(text.substr(0, dot)));
  const auto claims = JsonView::Parse(DecodePart(text.substr(dot + 1)));
  const auto not_before = NumericClaim(claims, "nbf", 0);
  const auto expires = NumericClaim(claims, "exp", INT64_MAX);
  const auto revision = NumericClaim(claims, "revision", std::nullopt);
  if (header["alg"].String() != signer_->algorithm() || header["crit"].exists() || !not_before ||
      !expires || !revision) {
    return std::nullopt;
  }
  return TokenClaims{.user = claims["username"].String(),
                     .not_before = std::chrono::seconds(*not_before),
                     .expires = std::chrono::seconds(*expires),
                     .auth_revision = static_cast<std::uint64_t>(*revision),
                     .login = claims["firn_login"].String()};
}

}  // namespace firn::server
