// SPDX-License-Identifier: Apache-2.0
//
// Names are built as structures, because a host name could inject other names into OpenSSL's
// configuration syntax.
#include "net/tls/certificates.h"

#include <fcntl.h>
#include <openssl/bio.h>
#include <openssl/bn.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <openssl/x509_vfy.h>
#include <openssl/x509v3.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

#include "base/check.h"
#include "base/printable.h"
#include "net/tls/openssl.h"

namespace firn::openssl {
namespace {

std::string Contents(BIO& bio) {
  char* data = nullptr;
  const long length = BIO_get_mem_data(&bio, &data);
  return {data, static_cast<std::size_t>(length)};
}

// Ed25519 and Ed448 have a built-in digest.
const EVP_MD* DigestFor(const EVP_PKEY& key) {
  const int kind = EVP_PKEY_get_base_id(&key);
  return kind == EVP_PKEY_ED25519 || kind == EVP_PKEY_ED448 ? nullptr : EVP_sha256();
}

}  // namespace

Error OpenSslFailed(const char* doing) {
  char text[256] = "no reason given";
  if (const unsigned long code = ERR_get_error(); code != 0) {
    ERR_error_string_n(code, text, sizeof text);
  }
  ERR_clear_error();
  return {ErrorCode::kIo, std::string(doing) + ": " + text};
}

Result<std::string> PrivateKeyToPem(EVP_PKEY& key) {
  const Bio text(BIO_new(BIO_s_mem()));
  if (text == nullptr ||
      PEM_write_bio_PKCS8PrivateKey(text.get(), &key, nullptr, nullptr, 0, nullptr, nullptr) != 1) {
    return OpenSslFailed("encode a private key as PEM");
  }
  return Contents(*text);
}

Result<std::string> Sign(EVP_PKEY& key, std::string_view message) {
  const DigestContext context(EVP_MD_CTX_new());
  auto length = static_cast<std::size_t>(EVP_PKEY_get_size(&key));  // An upper bound.
  std::string signature(length, '\0');
  if (context == nullptr ||
      EVP_DigestSignInit(context.get(), nullptr, DigestFor(key), nullptr, &key) != 1 ||
      EVP_DigestSign(context.get(), reinterpret_cast<unsigned char*>(signature.data()), &length,
                     Bytes(message), message.size()) != 1) {
    return OpenSslFailed("sign");
  }
  signature.resize(length);
  return signature;
}

bool Verify(EVP_PKEY& key, std::string_view message, std::string_view signature) {
  const DigestContext context(EVP_MD_CTX_new());
  const bool is_valid =
      context != nullptr &&
      EVP_DigestVerifyInit(context.get(), nullptr, DigestFor(key), nullptr, &key) == 1 &&
      EVP_DigestVerify(context.get(), Bytes(signature), signature.size(), Bytes(message),
                       message.size()) == 1;
  ERR_clear_error();
  return is_valid;
}

}  // namespace firn::openssl

namespace firn {

// --- Issuing certificates.

namespace {

using openssl::Bio;
using openssl::Certificate;
using openssl::FreeWith;
using openssl::Key;
using openssl::OpenSslFailed;
using Extension = std::unique_ptr<X509_EXTENSION, FreeWith<X509_EXTENSION_free>>;
using Names = std::unique_ptr<GENERAL_NAMES, FreeWith<GENERAL_NAMES_free>>;
using BigNumber = std::unique_ptr<BIGNUM, FreeWith<BN_free>>;

constexpr long kHourSeconds = 3600;
constexpr std::chrono::hours kAuthorityHours{24 * 3652};
constexpr int kSerialBits = 127;
constexpr std::size_t kHostBytesMax = 253;

struct Signer {
  Certificate certificate;
  Key key;
};

Result<Signer> FromPem(const PemPair& pair) {
  const auto open = [](const std::string& text) {
    return Bio(BIO_new_mem_buf(text.data(), static_cast<int>(text.size())));
  };
  Signer signer{
      .certificate =
          Certificate(PEM_read_bio_X509(open(pair.certificate).get(), nullptr, nullptr, nullptr)),
      .key = Key(PEM_read_bio_PrivateKey(open(pair.key).get(), nullptr, nullptr, nullptr))};
  if (signer.certificate == nullptr || signer.key == nullptr ||
      X509_check_private_key(signer.certificate.get(), signer.key.get()) != 1) {
    ERR_clear_error();
    return Error{ErrorCode::kInvalidArgument,
                 "certificate authority: expected a PEM certificate and its matching key"};
  }
  return signer;
}

// The fields that differ between CA, node and client certificates.
struct Request {
  std::string common_name;
  std::chrono::hours hours{};
  Names alternative_names;  // None for authorities and clients.
  const char* basic_constraints = "critical,CA:FALSE";
  const char* key_usage = "critical,digitalSignature";
  const char* extended_key_usage = nullptr;
};

bool AddName(GENERAL_NAMES& names, int type, std::string_view text) {
  GENERAL_NAME* name = GENERAL_NAME_new();
  ASN1_IA5STRING* value = ASN1_IA5STRING_new();
  if (name == nullptr || value == nullptr ||
      ASN1_STRING_set(value, text.data(), static_cast<int>(text.size())) != 1) {
    GENERAL_NAME_free(name);
    ASN1_IA5STRING_free(value);
    return false;
  }
  GENERAL_NAME_set0_value(name, type, value);
  return sk_GENERAL_NAME_push(&names, name) > 0;
}

bool AddAddress(GENERAL_NAMES& names, ASN1_OCTET_STRING* address) {
  GENERAL_NAME* name = GENERAL_NAME_new();
  if (name == nullptr) {
    ASN1_OCTET_STRING_free(address);
    return false;
  }
  GENERAL_NAME_set0_value(name, GEN_IPADD, address);
  return sk_GENERAL_NAME_push(&names, name) > 0;
}

Result<void> AddHost(GENERAL_NAMES& names, const std::string& host) {
  constexpr std::string_view kHostCharacters =
      "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-._";
  bool is_added = false;
  if (ASN1_OCTET_STRING* address = a2i_IPADDRESS(host.c_str()); address != nullptr) {
    is_added = AddAddress(names, address);
  } else if (host.empty() || host.size() > kHostBytesMax ||
             host.find_first_not_of(kHostCharacters) != std::string::npos) {
    ERR_clear_error();
    return Error{ErrorCode::kInvalidArgument,
                 "host '" + Printable(host) + "' is not a valid host name or IP address"};
  } else {
    is_added = AddName(names, GEN_DNS, host);
  }
  if (!is_added) {
    return OpenSslFailed("add a host to the certificate");
  }
  return {};
}

bool AddExtension(X509& certificate, X509V3_CTX& context, int id, const char* value) {
  const Extension extension(X509V3_EXT_conf_nid(nullptr, &context, id, value));
  return extension != nullptr && X509_add_ext(&certificate, extension.get(), -1) == 1;
}

bool AddExtensions(X509& certificate, X509& issuer, const Request& request) {
  X509V3_CTX context;
  X509V3_set_ctx_nodb(&context);
  X509V3_set_ctx(&context, &issuer, &certificate, nullptr, nullptr, 0);
  return AddExtension(certificate, context, NID_basic_constraints, request.basic_constraints) &&
         AddExtension(certificate, context, NID_key_usage, request.key_usage) &&
         (request.extended_key_usage == nullptr ||
          AddExtension(certificate, context, NID_ext_key_usage, request.extended_key_usage)) &&
         AddExtension(certificate, context, NID_subject_key_identifier, "hash") &&
         AddExtension(certificate, context, NID_authority_key_identifier, "keyid:always") &&
         (request.alternative_names == nullptr ||
          X509_add1_ext_i2d(&certificate, NID_subject_alt_name, request.alternative_names.get(), 0,
                            X509V3_ADD_DEFAULT) == 1);
}

bool SetSerial(X509& certificate) {
  const BigNumber serial(BN_new());
  return serial != nullptr &&
         BN_rand(serial.get(), kSerialBits, BN_RAND_TOP_ANY, BN_RAND_BOTTOM_ANY) == 1 &&
         BN_to_ASN1_INTEGER(serial.get(), X509_get_serialNumber(&certificate)) != nullptr;
}

bool SetSubject(X509& certificate, const std::string& common_name) {
  return X509_NAME_add_entry_by_txt(X509_get_subject_name(&certificate), "CN", MBSTRING_UTF8,
                                    reinterpret_cast<const unsigned char*>(common_name.data()),
                                    static_cast<int>(common_name.size()), -1, 0) == 1;
}

// Self-signs if `signer` is null.
Result<PemPair> Issue(const Request& request, const Signer* signer) {
  const Key key(EVP_EC_gen("P-256"));
  const Certificate certificate(X509_new());
  if (key == nullptr || certificate == nullptr) {
    return OpenSslFailed("generate a key");
  }
  X509& issuer = signer != nullptr ? *signer->certificate : *certificate;
  EVP_PKEY& issuer_key = signer != nullptr ? *signer->key : *key;
  const long seconds =
      static_cast<long>(std::chrono::duration_cast<std::chrono::seconds>(request.hours).count());
  const bool is_made =
      X509_set_version(certificate.get(), X509_VERSION_3) == 1 && SetSerial(*certificate) &&
      X509_gmtime_adj(X509_getm_notBefore(certificate.get()), -kHourSeconds) != nullptr &&
      X509_gmtime_adj(X509_getm_notAfter(certificate.get()), seconds) != nullptr &&
      SetSubject(*certificate, request.common_name) &&
      X509_set_issuer_name(certificate.get(), X509_get_subject_name(&issuer)) == 1 &&
      X509_set_pubkey(certificate.get(), key.get()) == 1 &&
      AddExtensions(*certificate, issuer, request) &&
      X509_sign(certificate.get(), &issuer_key, EVP_sha256()) > 0;
  const Bio text(BIO_new(BIO_s_mem()));
  if (!is_made || text == nullptr || PEM_write_bio_X509(text.get(), certificate.get()) != 1) {
    return OpenSslFailed("issue a certificate");
  }
  FIRN_TRY_ASSIGN(std::string key_text, openssl::PrivateKeyToPem(*key));
  return PemPair{.certificate = openssl::Contents(*text), .key = std::move(key_text)};
}

}  // namespace

bool KeyMatchesCertificate(const PemPair& pair) { return FromPem(pair).has_value(); }

Result<PemPair> MakeCertificateAuthority(const std::string& name) {
  return Issue({.common_name = name,
                .hours = kAuthorityHours,
                .alternative_names = {},
                .basic_constraints = "critical,CA:TRUE,pathlen:0",
                .key_usage = "critical,keyCertSign,cRLSign"},
               nullptr);
}

Result<PemPair> IssueNodeCertificate(const PemPair& authority, NodeId node,
                                     const std::vector<std::string>& hosts, Validity validity) {
  FIRN_TRY_ASSIGN(const Signer signer, FromPem(authority));
  Names names(sk_GENERAL_NAME_new_null());
  const bool has_number = node != NodeId{};
  if (names == nullptr || (has_number && !AddName(*names, GEN_URI, NodeUri(node)))) {
    return OpenSslFailed("add the node URI to the certificate");
  }
  for (const char* host : {"localhost", "127.0.0.1", "::1"}) {
    FIRN_TRY(AddHost(*names, host));
  }
  for (const std::string& host : hosts) {
    FIRN_TRY(AddHost(*names, host));
  }
  const bool is_one = has_number && node != kAnyNode;
  return Issue({.common_name = "firn node" + (is_one ? " " + std::to_string(node.value) : ""),
                .hours = validity.hours,
                .alternative_names = std::move(names),
                .extended_key_usage = "serverAuth,clientAuth"},
               &signer);
}

Result<PemPair> IssueClientCertificate(const PemPair& authority, const std::string& name,
                                       Validity validity) {
  FIRN_TRY_ASSIGN(const Signer signer, FromPem(authority));
  return Issue({.common_name = name,
                .hours = validity.hours,
                .alternative_names = {},
                .extended_key_usage = "clientAuth"},
               &signer);
}

// --- Node identity.

namespace {

constexpr std::string_view kNodeScheme = "firn:node:";

// Returns the certificate's `firn:node:` URIs.
std::vector<std::string> NodeUris(const x509_st& certificate) {
  const Names names(static_cast<GENERAL_NAMES*>(
      X509_get_ext_d2i(&certificate, NID_subject_alt_name, nullptr, nullptr)));
  std::vector<std::string> uris;
  for (int i = 0; names != nullptr && i < sk_GENERAL_NAME_num(names.get()); ++i) {
    const GENERAL_NAME* name = sk_GENERAL_NAME_value(names.get(), i);
    if (name->type != GEN_URI) {
      continue;
    }
    const ASN1_IA5STRING* uri = name->d.uniformResourceIdentifier;
    const std::string_view text(reinterpret_cast<const char*>(ASN1_STRING_get0_data(uri)),
                                static_cast<std::size_t>(ASN1_STRING_length(uri)));
    if (text.starts_with(kNodeScheme)) {
      uris.emplace_back(text);
    }
  }
  return uris;
}

bool NamesHost(const x509_st& certificate, const std::string& address) {
  std::string host = address.substr(0, address.rfind(':'));
  if (host.starts_with('[') && host.ends_with(']')) {
    host = host.substr(1, host.size() - 2);
  }
  auto& subject = const_cast<x509_st&>(certificate);  // OpenSSL only fills its own cache.
  return !host.empty() && (X509_check_ip_asc(&subject, host.c_str(), 0) == 1 ||
                           X509_check_host(&subject, host.data(), host.size(),
                                           X509_CHECK_FLAG_NEVER_CHECK_SUBJECT, nullptr) == 1);
}

}  // namespace

std::string NodeUri(NodeId node) {
  return std::string(kNodeScheme) + (node == kAnyNode ? "*" : std::to_string(node.value));
}

bool IsNodeCertificate(const x509_st& certificate, const std::string& address) {
  return !NodeUris(certificate).empty() || NamesHost(certificate, address);
}

bool NamesNode(const x509_st& certificate, NodeId node, const std::string& address) {
  const std::vector<std::string> uris = NodeUris(certificate);
  return uris.empty() ? NamesHost(certificate, address)
                      : std::ranges::any_of(uris, [node](const std::string& uri) {
                          return uri == NodeUri(node) || uri == NodeUri(kAnyNode);
                        });
}

// --- PEM files.
//
// Key files are created with their final permissions, so they are never readable by others.

namespace {

constexpr mode_t kPublicMode = 0644;
constexpr mode_t kPrivateMode = 0600;

Error SystemFailed(const std::string& path, int error) {
  const ErrorCode code = error == EEXIST   ? ErrorCode::kAlreadyExists
                         : error == ENOSPC ? ErrorCode::kNoSpace
                         : error == ENOENT ? ErrorCode::kNotFound
                                           : ErrorCode::kIo;
  return {code, path + ": " + std::strerror(error)};
}

Result<void> WriteNew(const std::string& path, const std::string& text, mode_t mode) {
  const int descriptor = ::open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, mode);
  if (descriptor < 0) {
    return SystemFailed(path, errno);
  }
  const ssize_t written = ::write(descriptor, text.data(), text.size());
  const int error = written == static_cast<ssize_t>(text.size()) ? 0 : written < 0 ? errno : ENOSPC;
  if (::close(descriptor) != 0 || error != 0) {
    const Error failed = SystemFailed(path, error != 0 ? error : errno);
    ::unlink(path.c_str());
    return failed;
  }
  return {};
}

}  // namespace

Result<void> WritePem(const std::string& stem, const PemPair& pair) {
  FIRN_TRY(WriteNew(stem + ".key", pair.key, kPrivateMode));
  const Result<void> written = WriteNew(stem + ".pem", pair.certificate, kPublicMode);
  if (!written) {
    ::unlink((stem + ".key").c_str());
  }
  return written;
}

}  // namespace firn

namespace firn::server {

// --- TLS configuration.

namespace {

using Crl = std::unique_ptr<X509_CRL, FreeWith<X509_CRL_free>>;

// Reads any number of PEM lists, or one in DER. Returns none if any part of the file is unusable.
std::vector<Crl> ReadCrls(const std::string& path) {
  std::vector<Crl> lists;
  if (const Bio file{BIO_new_file(path.c_str(), "rb")}) {
    while (X509_CRL* list = PEM_read_bio_X509_CRL(file.get(), nullptr, nullptr, nullptr)) {
      lists.emplace_back(list);
    }
    if (ERR_GET_REASON(ERR_peek_last_error()) != PEM_R_NO_START_LINE) {
      lists.clear();
    }
    if (lists.empty() && BIO_reset(file.get()) == 0) {
      lists.emplace_back(d2i_X509_CRL_bio(file.get(), nullptr));
      std::erase(lists, nullptr);
    }
  }
  ERR_clear_error();
  return lists;
}

// The operator's file is trusted, so its signature and expiry are not checked.
int CheckRevocation(const X509_STORE_CTX& store, const std::string& path) {
  const std::vector<Crl> lists = ReadCrls(path);
  const STACK_OF(X509)* chain = X509_STORE_CTX_get0_chain(&store);
  for (const Crl& list : lists) {
    for (int i = 0; i < sk_X509_num(chain); ++i) {
      if (X509_CRL_get0_by_cert(list.get(), nullptr, sk_X509_value(chain, i)) == 1) {
        return X509_V_ERR_CERT_REVOKED;
      }
    }
  }
  return lists.empty() ? X509_V_ERR_UNABLE_TO_GET_CRL : X509_V_OK;
}

bool IsAllowed(const X509& certificate, const TlsPolicy& policy) {
  const auto has_host = [&](const std::string& host) { return NamesHost(certificate, host + ":"); };
  return (policy.allowed_names.empty() ||
          std::ranges::count(ListItems(policy.allowed_names), CommonNameOf(certificate)) > 0) &&
         (policy.allowed_hosts.empty() ||
          std::ranges::any_of(ListItems(policy.allowed_hosts), has_host));
}

// Records the verdict in `store`.
bool MeetsPolicy(X509_STORE_CTX& store, const TlsPolicy& policy) {
  int verdict = policy.crl.empty() ? X509_V_OK : CheckRevocation(store, policy.crl);
  if (!IsAllowed(*X509_STORE_CTX_get0_cert(&store), policy)) {
    verdict = X509_V_ERR_CERT_REJECTED;
  }
  X509_STORE_CTX_set_error(&store, verdict);
  return verdict == X509_V_OK;
}

int VerifyWithPolicy(X509_STORE_CTX* store, void* argument) {
  const auto& policy = *static_cast<const TlsPolicy*>(argument);
  const bool is_trusted = policy.trusts_any_issuer || X509_verify_cert(store) == 1;
  return is_trusted && MeetsPolicy(*store, policy) ? 1 : 0;
}

// The slot in which a context owns its policy.
int PolicySlot() {
  constexpr auto kFree = [](void*, void* policy, CRYPTO_EX_DATA*, int, long, void*) {
    const std::unique_ptr<TlsPolicy> owned(static_cast<TlsPolicy*>(policy));
  };
  static const int slot = SSL_CTX_get_ex_new_index(0, nullptr, nullptr, nullptr, kFree);
  return slot;
}

// Returns the TLS 1.2 suites among `names`, in OpenSSL's syntax.
Result<std::string> CipherListOf(const std::string& names) {
  std::string list;
  for (std::string name : ListItems(names)) {
    name += name.ends_with("_POLY1305") ? "_SHA256" : "";  // Go's older spelling.
    const std::string known = OPENSSL_cipher_name(name.c_str());
    // Go still knows RC4 and 3DES, which OpenSSL is usually built without.
    const bool is_obsolete = name.ends_with("_RC4_128_SHA") || name.ends_with("_3DES_EDE_CBC_SHA");
    if (known == "(NONE)" && !is_obsolete) {
      return Error{ErrorCode::kInvalidArgument,
                   "unknown cipher suite " + name +
                       ": use IANA names, as `openssl ciphers -stdname` lists them"};
    }
    list += is_obsolete || known.starts_with("TLS_") ? "" : known + ":";
  }
  return list;
}

}  // namespace

Result<void> ApplyTlsPolicy(ssl_ctx_st& context, const TlsPolicy& policy) {
  FIRN_TRY_ASSIGN(const std::string ciphers, CipherListOf(policy.ciphers));
  if (!ciphers.empty() && SSL_CTX_set_cipher_list(&context, ciphers.c_str()) != 1) {
    return OpenSslFailed("select the cipher suites");
  }
  if (policy.version_min == TlsVersion::k13 || ciphers.empty() != policy.ciphers.empty()) {
    if (policy.version_max == TlsVersion::k12) {
      return Error{ErrorCode::kInvalidArgument,
                   "tls-max-version is TLS1.2, but the minimum version or the ciphers need TLS1.3"};
    }
    SSL_CTX_set_min_proto_version(&context, TLS1_3_VERSION);
  } else if (policy.version_max == TlsVersion::k12) {
    SSL_CTX_set_max_proto_version(&context, TLS1_2_VERSION);
  }
  if (!policy.crl.empty() && ReadCrls(policy.crl).empty()) {
    return Error{ErrorCode::kInvalidArgument,
                 policy.crl + " is not a readable certificate revocation list in PEM or DER"};
  }
  auto copy = std::make_unique<TlsPolicy>(policy);
  if (SSL_CTX_set_ex_data(&context, PolicySlot(), copy.get()) != 1) {
    return OpenSslFailed("store the TLS policy");
  }
  SSL_CTX_set_cert_verify_callback(&context, VerifyWithPolicy, copy.release());
  return {};
}

const TlsPolicy* TlsPolicyOf(const ssl_ctx_st& context) {
  return static_cast<const TlsPolicy*>(SSL_CTX_get_ex_data(&context, PolicySlot()));
}

std::string CommonNameOf(const x509_st& certificate) {
  X509_NAME* subject = X509_get_subject_name(&certificate);
  const int at = X509_NAME_get_index_by_NID(subject, NID_commonName, -1);
  unsigned char* text = nullptr;
  const int size = at < 0 ? -1
                          : ASN1_STRING_to_UTF8(
                                &text, X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, at)));
  if (size < 0) {
    return {};
  }
  std::string name(reinterpret_cast<const char*>(text), static_cast<std::size_t>(size));
  OPENSSL_free(text);
  return name.find('\0') == std::string::npos ? name : std::string();
}

std::vector<std::string> ListItems(std::string_view list, char separator) {
  std::vector<std::string> items;
  while (!list.empty()) {
    const std::string_view item = list.substr(0, list.find(separator));
    list.remove_prefix(std::min(list.size(), item.size() + 1));
    if (const std::size_t first = item.find_first_not_of(" \t\n"); first != item.npos) {
      items.emplace_back(item.substr(first, item.find_last_not_of(" \t\n") + 1 - first));
    }
  }
  return items;
}

}  // namespace firn::server

namespace firn {

// --- Certified signature.

namespace {

constexpr std::size_t kChainMax = 8;

using Store = std::unique_ptr<X509_STORE, FreeWith<X509_STORE_free>>;
using StoreContext = std::unique_ptr<X509_STORE_CTX, FreeWith<X509_STORE_CTX_free>>;

struct FreeStack {
  void operator()(STACK_OF(X509) * certificates) const { sk_X509_free(certificates); }
};

Error InvalidInput(const std::string& why) {
  ERR_clear_error();
  return {ErrorCode::kInvalidArgument, why};
}

std::vector<Certificate> ReadCertificates(const std::string& pem) {
  std::vector<Certificate> found;
  const Bio text(BIO_new_mem_buf(pem.data(), static_cast<int>(pem.size())));
  while (text != nullptr) {
    Certificate next(PEM_read_bio_X509(text.get(), nullptr, nullptr, nullptr));
    if (next == nullptr) {
      break;
    }
    found.push_back(std::move(next));
  }
  ERR_clear_error();  // Reaching EOF always sets an error.
  return found;
}

Result<std::string> ToDer(const X509& certificate) {
  unsigned char* bytes = nullptr;
  const int length = i2d_X509(&certificate, &bytes);
  if (length <= 0) {
    return InvalidInput("a certificate cannot be written as DER");
  }
  std::string der(reinterpret_cast<const char*>(bytes), static_cast<std::size_t>(length));
  OPENSSL_free(bytes);
  return der;
}

Result<std::vector<Certificate>> FromDer(const std::vector<std::string>& chain) {
  std::vector<Certificate> certificates;
  for (const std::string& der : chain) {
    const unsigned char* at = openssl::Bytes(der);
    Certificate certificate(d2i_X509(nullptr, &at, static_cast<long>(der.size())));
    if (certificate == nullptr) {
      return InvalidInput("malformed certificate");
    }
    certificates.push_back(std::move(certificate));
  }
  if (certificates.empty() || certificates.size() > kChainMax) {
    return InvalidInput("the certificate chain is empty or too long");
  }
  return certificates;
}

Result<void> CheckChain(const std::string& authorities, const std::vector<Certificate>& chain,
                        const server::TlsPolicy& policy) {
  const Store trusted(X509_STORE_new());
  const StoreContext context(X509_STORE_CTX_new());
  const std::unique_ptr<STACK_OF(X509), FreeStack> others(sk_X509_new_null());
  if (trusted == nullptr || context == nullptr || others == nullptr) {
    return InvalidInput("out of memory while verifying a certificate");
  }
  for (const Certificate& authority : ReadCertificates(authorities)) {
    X509_STORE_add_cert(trusted.get(), authority.get());
  }
  for (const Certificate& each : chain) {
    sk_X509_push(others.get(), each.get());
  }
  if (X509_STORE_CTX_init(context.get(), trusted.get(), chain.front().get(), others.get()) != 1 ||
      X509_STORE_CTX_set_purpose(context.get(), X509_PURPOSE_SSL_CLIENT) != 1 ||
      X509_verify_cert(context.get()) != 1 || !server::MeetsPolicy(*context, policy)) {
    const int why = X509_STORE_CTX_get_error(context.get());
    return InvalidInput(std::string("certificate verification failed: ") +
                        X509_verify_cert_error_string(why));
  }
  return {};
}

}  // namespace

Result<CertifiedSignature> SignWithCertificate(const PemPair& signer, std::string_view message) {
  const Result<Signer> parsed = FromPem(signer);
  if (!parsed) {
    return InvalidInput("the private key does not match the certificate");
  }
  CertifiedSignature made;
  FIRN_TRY_ASSIGN(made.signature, openssl::Sign(*parsed->key, message));
  for (const Certificate& each : ReadCertificates(signer.certificate)) {
    FIRN_TRY_ASSIGN(std::string der, ToDer(*each));
    made.chain.push_back(std::move(der));
  }
  return made;
}

Result<std::shared_ptr<const x509_st>> CheckSignature(const std::string& authorities,
                                                      const CertifiedSignature& signed_message,
                                                      std::string_view message,
                                                      const server::TlsPolicy& policy) {
  FIRN_TRY_ASSIGN(std::vector<Certificate> chain, FromDer(signed_message.chain));
  FIRN_TRY(CheckChain(authorities, chain, policy));
  EVP_PKEY* const key = X509_get0_pubkey(chain.front().get());
  if (key == nullptr || !openssl::Verify(*key, message, signed_message.signature)) {
    return InvalidInput("the signature does not match the certificate and request");
  }
  return std::shared_ptr<const x509_st>(chain.front().release(), X509_free);
}

}  // namespace firn
