// SPDX-License-Identifier: Apache-2.0
//
// Names are built as structures, because a host name could inject other names into OpenSSL's
// configuration syntax.
#include "net/tls/certificate_authority.h"

#include <openssl/bn.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/rsa.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <cstddef>
#include <memory>
#include <string_view>
#include <utility>

#include "base/check.h"
#include "base/printable.h"
#include "net/tls/certificate_expiry.h"
#include "net/tls/certificate_names.h"
#include "net/tls/openssl.h"

namespace firn::net {

namespace {

using openssl::Certificate;
using openssl::FreeWith;
using openssl::FromPem;
using openssl::Key;
using openssl::Names;
using openssl::OpenSslFailed;
using openssl::Signer;
using Extension = std::unique_ptr<X509_EXTENSION, FreeWith<X509_EXTENSION_free>>;
using KeyContext = std::unique_ptr<EVP_PKEY_CTX, FreeWith<EVP_PKEY_CTX_free>>;
using BigNumber = std::unique_ptr<BIGNUM, FreeWith<BN_free>>;

constexpr const char* kNodeUsages = "serverAuth,clientAuth";
constexpr long kHourSeconds = 3600;
constexpr int kSerialBits = 127;
constexpr std::size_t kHostBytesMax = 253;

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
  const std::string_view domain = std::string_view(host).substr(host.starts_with("*.") ? 2 : 0);
  bool is_added = false;
  if (ASN1_OCTET_STRING* address = a2i_IPADDRESS(host.c_str()); address != nullptr) {
    is_added = AddAddress(names, address);
  } else if (domain.empty() || host.size() > kHostBytesMax ||
             domain.find_first_not_of(kHostCharacters) != std::string::npos) {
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

// `issuer` is needed only for the ID of its key.
bool AddExtension(X509& certificate, int id, const char* value, X509* issuer = nullptr) {
  X509V3_CTX context;
  X509V3_set_ctx_nodb(&context);
  X509V3_set_ctx(&context, issuer, &certificate, nullptr, nullptr, 0);
  const Extension extension(X509V3_EXT_conf_nid(nullptr, &context, id, value));
  return extension != nullptr && X509_add_ext(&certificate, extension.get(), -1) == 1;
}

bool AddExtensions(X509& certificate, const Request& request) {
  return AddExtension(certificate, NID_basic_constraints, request.basic_constraints) &&
         AddExtension(certificate, NID_key_usage, request.key_usage) &&
         (request.extended_key_usage == nullptr ||
          AddExtension(certificate, NID_ext_key_usage, request.extended_key_usage)) &&
         (request.alternative_names == nullptr ||
          X509_add1_ext_i2d(&certificate, NID_subject_alt_name, request.alternative_names.get(), 0,
                            X509V3_ADD_DEFAULT) == 1);
}

// Leaves out the IDs of keys that may change. A CA must keep its own, which its certificates quote.
bool CopyExtensions(const X509& from, X509& to, RenewedKey key) {
  for (int i = 0; i < X509_get_ext_count(&from); ++i) {
    X509_EXTENSION* const extension = X509_get_ext(&from, i);
    const int id = OBJ_obj2nid(X509_EXTENSION_get_object(extension));
    const bool is_stale = id == NID_authority_key_identifier ||
                          (id == NID_subject_key_identifier && key == RenewedKey::kNew);
    if (!is_stale && X509_add_ext(&to, extension, -1) != 1) {
      return false;
    }
  }
  return true;
}

bool AddKeyIds(X509& certificate, X509& issuer) {
  const auto has_id = [](const X509& each) {
    return X509_get_ext_by_NID(&each, NID_subject_key_identifier, -1) >= 0;
  };
  return (has_id(certificate) || AddExtension(certificate, NID_subject_key_identifier, "hash")) &&
         (!has_id(issuer) ||
          AddExtension(certificate, NID_authority_key_identifier, "keyid:always", &issuer));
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

// A CA's certificates may quote its serial number, and are invalid under any other. A root of
// version 1 is a CA without saying so, which version 3 does not allow.
bool SetRenewedIdentity(X509& from, X509& to, RenewedKey key) {
  if (key == RenewedKey::kNew || X509_check_ca(&from) == 0) {
    return SetSerial(to);
  }
  return X509_set_serialNumber(&to, X509_get_serialNumber(&from)) == 1 &&
         (X509_get_version(&from) != X509_VERSION_1 ||
          AddExtension(to, NID_basic_constraints, "critical,CA:TRUE"));
}

// Completes a certificate that has its serial number, subject, public key and other extensions, and
// returns PEM.
Result<std::string> Sign(X509& certificate, std::chrono::hours hours, X509& issuer,
                         EVP_PKEY& issuer_key) {
  const auto days = static_cast<int>(hours / std::chrono::days(1));
  const long seconds = static_cast<long>((hours % std::chrono::days(1)).count()) * kHourSeconds;
  const bool is_signed =
      X509_set_version(&certificate, X509_VERSION_3) == 1 &&
      X509_gmtime_adj(X509_getm_notBefore(&certificate), -kHourSeconds) != nullptr &&
      X509_time_adj_ex(X509_getm_notAfter(&certificate), days, seconds, nullptr) != nullptr &&
      X509_set_issuer_name(&certificate, X509_get_subject_name(&issuer)) == 1 &&
      AddKeyIds(certificate, issuer) &&
      X509_sign(&certificate, &issuer_key, openssl::DigestFor(issuer_key)) > 0;
  if (!is_signed) {
    return OpenSslFailed("issue a certificate");
  }
  return openssl::CertificateToPem(certificate);
}

// Self-signs if `signer` is null.
Result<PemPair> Issue(const Request& request, const Signer* signer) {
  const Key key(EVP_EC_gen("P-256"));
  const Certificate certificate(X509_new());
  if (key == nullptr || certificate == nullptr || !SetSerial(*certificate) ||
      X509_set_pubkey(certificate.get(), key.get()) != 1 || !AddExtensions(*certificate, request)) {
    return OpenSslFailed("prepare a certificate");
  }
  if (!SetSubject(*certificate, request.common_name)) {
    ERR_clear_error();
    return Error{ErrorCode::kInvalidArgument,
                 "'" + Printable(request.common_name) +
                     "' cannot be a certificate's name: use 1 to 64 characters of UTF-8"};
  }
  X509& issuer = signer != nullptr ? *signer->certificate : *certificate;
  EVP_PKEY& issuer_key = signer != nullptr ? *signer->key : *key;
  PemPair pair;
  FIRN_TRY_ASSIGN(pair.certificate, Sign(*certificate, request.hours, issuer, issuer_key));
  FIRN_TRY_ASSIGN(pair.key, openssl::PrivateKeyToPem(*key));
  return pair;
}

// `request` may have alternative names already.
Result<PemPair> IssueForHosts(const PemPair& authority, Request request,
                              const std::vector<std::string>& hosts) {
  FIRN_TRY_ASSIGN(const Signer signer, FromPem(authority));
  if (request.alternative_names == nullptr) {
    return OpenSslFailed("add a host to the certificate");
  }
  for (const std::string& host : hosts) {
    FIRN_TRY(AddHost(*request.alternative_names, host));
  }
  return Issue(request, &signer);
}

// Returns a key with the same algorithm, and the same curve or size. Null if OpenSSL fails.
Key GenerateKeyLike(EVP_PKEY& model) {
  const KeyContext context(EVP_PKEY_CTX_new_from_pkey(nullptr, &model, nullptr));
  const bool is_rsa = EVP_PKEY_is_a(&model, "RSA") == 1 || EVP_PKEY_is_a(&model, "RSA-PSS") == 1;
  EVP_PKEY* key = nullptr;
  if (context != nullptr && EVP_PKEY_keygen_init(context.get()) == 1 &&
      (!is_rsa || EVP_PKEY_CTX_set_rsa_keygen_bits(context.get(), EVP_PKEY_get_bits(&model)) > 0)) {
    EVP_PKEY_generate(context.get(), &key);
  }
  return Key(key);
}

// Of the matching certificates, returns the one that expires last, or null.
template <typename Predicate>
X509* FindLatest(const std::vector<Certificate>& certificates, const Predicate& matches) {
  X509* found = nullptr;
  for (const Certificate& each : certificates) {
    if (matches(*each) && (found == nullptr || ExpiryOf(*each) > ExpiryOf(*found))) {
      found = each.get();
    }
  }
  return found;
}

}  // namespace

Result<PemPair> MakeCertificateAuthority(const std::string& name, Validity validity) {
  return Issue({.common_name = name,
                .hours = validity.hours,
                .alternative_names = {},
                .basic_constraints = "critical,CA:TRUE,pathlen:0",
                .key_usage = "critical,keyCertSign,cRLSign"},
               nullptr);
}

Result<UnlockedAuthority> UnlockAuthority(const PemPair& files) {
  const std::vector<Certificate> all = openssl::ReadCertificates(files.certificate);
  const Key key(
      PEM_read_bio_PrivateKey(openssl::ReaderOf(files.key).get(), nullptr, nullptr, nullptr));
  X509* link = FindLatest(all, [&key](const X509& each) {
    return key != nullptr && X509_check_private_key(&each, key.get()) == 1;
  });
  ERR_clear_error();
  if (link == nullptr || X509_check_ca(link) == 0) {
    return Error{ErrorCode::kInvalidArgument,
                 key == nullptr    ? "the key is not in PEM, or its password is wrong"
                 : link == nullptr ? "no PEM certificate matches the key"
                                   : "the certificate is not a CA's"};
  }
  UnlockedAuthority unlocked{.signer = {}, .intermediates = {}, .expiry = ExpiryOf(*link)};
  FIRN_TRY_ASSIGN(unlocked.signer.certificate, openssl::CertificateToPem(*link));
  FIRN_TRY_ASSIGN(unlocked.signer.key, openssl::PrivateKeyToPem(*key));
  for (std::size_t i = 0; link != nullptr && i < all.size(); ++i) {
    unlocked.expiry = std::min(unlocked.expiry, ExpiryOf(*link));
    if (openssl::IsSignedBy(*link, *link)) {
      break;
    }
    FIRN_TRY_ASSIGN(const std::string pem, openssl::CertificateToPem(*link));
    unlocked.intermediates += pem;
    link = FindLatest(all, [link](const X509& each) { return openssl::IsSignedBy(*link, each); });
  }
  return unlocked;
}

Result<PemPair> IssueHostCertificate(const PemPair& authority,
                                     const std::vector<std::string>& hosts, Validity validity) {
  return IssueForHosts(authority,
                       {.common_name = "firn-node",
                        .hours = validity.hours,
                        .alternative_names = Names(sk_GENERAL_NAME_new_null()),
                        .extended_key_usage = kNodeUsages},
                       hosts);
}

Result<PemPair> IssueServerCertificate(const PemPair& authority,
                                       const std::vector<std::string>& hosts, Validity validity) {
  return IssueForHosts(authority,
                       {.common_name = "firn-server",
                        .hours = validity.hours,
                        .alternative_names = Names(sk_GENERAL_NAME_new_null()),
                        .extended_key_usage = "serverAuth"},
                       hosts);
}

Result<PemPair> IssueNodeCertificate(const PemPair& authority, NodeId node,
                                     const std::vector<std::string>& hosts, Validity validity) {
  Names names(sk_GENERAL_NAME_new_null());
  const bool has_number = node != NodeId{};
  if (names == nullptr || (has_number && !AddName(*names, GEN_URI, NodeUri(node)))) {
    return OpenSslFailed("add the node URI to the certificate");
  }
  std::vector<std::string> all_hosts{"localhost", "127.0.0.1", "::1"};
  all_hosts.insert(all_hosts.end(), hosts.begin(), hosts.end());
  const bool is_one = has_number && node != kAnyNode;
  return IssueForHosts(
      authority,
      {.common_name = "firn node" + (is_one ? " " + std::to_string(node.value) : ""),
       .hours = validity.hours,
       .alternative_names = std::move(names),
       .extended_key_usage = kNodeUsages},
      all_hosts);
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

Result<PemPair> RenewCertificate(const PemPair& authority, const std::string& pem,
                                 Validity validity, RenewedKey key) {
  FIRN_TRY_ASSIGN(const Signer signer, FromPem(authority));
  const std::vector<Certificate> chain = openssl::ReadCertificates(pem);
  EVP_PKEY* const old_key = chain.empty() ? nullptr : X509_get0_pubkey(chain.front().get());
  if (old_key == nullptr) {
    ERR_clear_error();
    return Error{ErrorCode::kInvalidArgument, "expected a PEM certificate to renew"};
  }
  PemPair pair;
  Key new_key;
  if (key == RenewedKey::kNew) {
    new_key = GenerateKeyLike(*old_key);
    if (new_key == nullptr) {
      return OpenSslFailed("generate a key");
    }
    FIRN_TRY_ASSIGN(pair.key, openssl::PrivateKeyToPem(*new_key));
  }
  const Certificate renewed(X509_new());
  if (renewed == nullptr ||
      X509_set_subject_name(renewed.get(), X509_get_subject_name(chain.front().get())) != 1 ||
      X509_set_pubkey(renewed.get(), new_key != nullptr ? new_key.get() : old_key) != 1 ||
      !CopyExtensions(*chain.front(), *renewed, key) ||
      !SetRenewedIdentity(*chain.front(), *renewed, key)) {
    return OpenSslFailed("prepare a certificate");
  }
  FIRN_TRY_ASSIGN(pair.certificate,
                  Sign(*renewed, validity.hours, *signer.certificate, *signer.key));
  return pair;
}

}  // namespace firn::net
