// SPDX-License-Identifier: Apache-2.0
#include "client/http2/tls_config.h"

#include <openssl/err.h>
#include <openssl/pem.h>

#include <algorithm>
#include <array>
#include <cstdlib>
#include <filesystem>
#include <sstream>
#include <string_view>
#include <vector>

#include "base/check.h"
#include "base/text/ascii.h"
#include "env/system_authorities.h"
#include "env/text_file.h"

namespace firn::client::http2 {

namespace {

using Bio = std::unique_ptr<BIO, decltype(&BIO_free_all)>;
using Certificate = std::unique_ptr<X509, decltype(&X509_free)>;

// OpenSSL's exit handler would free its state before a global Database closes. Only the first use
// of OpenSSL can decline the handler, so this precedes the program's initializers.
[[gnu::constructor(101)]] void KeepClientTlsDuringExit() {
#ifdef OPENSSL_INIT_NO_ATEXIT
  OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, nullptr);
#endif
}

std::string VariableOr(const char* name, const char* fallback) {
  const char* value = std::getenv(name);
  return value != nullptr && *value != '\0' ? value : fallback;
}

// OpenSSL would otherwise prompt on the terminal.
int NoPassword(char*, int, int, void*) { return 0; }

Bio BioOf(const std::string& pem) {
  return {BIO_new_mem_buf(pem.data(), static_cast<int>(pem.size())), BIO_free_all};
}

std::vector<Certificate> ReadCertificates(const Bio& pem) {
  std::vector<Certificate> certificates;
  while (X509* next =
             pem ? PEM_read_bio_X509_AUX(pem.get(), nullptr, NoPassword, nullptr) : nullptr) {
    certificates.emplace_back(next, X509_free);
  }
  ERR_clear_error();
  return certificates;
}

// These return whether they found a certificate.
bool Trust(SSL_CTX* context, const Bio& pem) {
  const std::vector<Certificate> authorities = ReadCertificates(pem);
  for (const Certificate& authority : authorities) {
    X509_STORE_add_cert(SSL_CTX_get_cert_store(context), authority.get());
  }
  return !authorities.empty();
}

bool TrustFile(SSL_CTX* context, const std::string& path) {
  const Result<std::string> pem = ReadTextFile(path);
  return pem && Trust(context, BioOf(*pem));
}

bool TrustDirectory(SSL_CTX* context, const std::string& path) {
  bool has_found = false;
  std::error_code error;
  for (std::filesystem::directory_iterator each(path, error), end; !error && each != end;
       each.increment(error)) {
    has_found = (each->is_regular_file(error) && TrustFile(context, each->path())) || has_found;
  }
  return has_found;
}

// These are OpenSSL's variables. A path that cannot be read is ignored, as it is there.
bool TrustEnvironment(SSL_CTX* context) {
  bool has_found = TrustFile(context, VariableOr("SSL_CERT_FILE", ""));
  std::istringstream directories(VariableOr("SSL_CERT_DIR", ""));
  for (std::string directory; std::getline(directories, directory, ':');) {
    has_found = TrustDirectory(context, directory) || has_found;
  }
  return has_found;
}

bool TrustSystem(SSL_CTX* context) {
  const std::string is_off = text::LowerCase(VariableOr("GRPC_NOT_USE_SYSTEM_SSL_ROOTS", ""));
  if (is_off == "1" || is_off.starts_with('t') || is_off.starts_with('y')) {
    return false;
  }
  if (TrustDirectory(context, VariableOr("GRPC_SYSTEM_SSL_ROOTS_DIR", ""))) {
    return true;
  }
  const bool has_added = TrustEnvironment(context);
  return std::ranges::any_of(kSystemAuthorityFiles,
                             [&](const char* path) { return TrustFile(context, path); }) ||
         TrustDirectory(context, "/etc/ssl/certs") ||
         TrustDirectory(context, "/etc/pki/tls/certs") || has_added;
}

Result<void> LoadAuthorities(SSL_CTX* context, const std::string& pem) {
  if (!pem.empty()) {
    if (Trust(context, BioOf(pem))) {
      return {};
    }
    return Error{ErrorCode::kInvalidArgument, "the CA file contains no PEM certificate"};
  }
  // A file that the user chose never falls back to the system's authorities, unless it is missing.
  const std::string chosen = VariableOr("GRPC_DEFAULT_SSL_ROOTS_FILE_PATH", "");
  std::error_code error;
  const bool is_chosen = std::filesystem::file_size(chosen, error) > 0 && !error;
  if (is_chosen ? TrustFile(context, chosen)
                : TrustSystem(context) || TrustFile(context, "/usr/share/grpc/roots.pem")) {
    return {};
  }
  return Error{ErrorCode::kInvalidArgument, is_chosen
                                                ? "cannot read a PEM certificate from " + chosen
                                                : "the system has no certificate authorities: "
                                                  "install ca-certificates, or name a CA file"};
}

Result<void> LoadIdentity(SSL_CTX* context, const TlsOptions& options) {
  const std::vector<Certificate> chain = ReadCertificates(BioOf(options.certificate));
  if (chain.empty()) {
    return Error{ErrorCode::kInvalidArgument, "the client certificate is not in PEM format"};
  }
  EVP_PKEY* key = PEM_read_bio_PrivateKey(BioOf(options.key).get(), nullptr, NoPassword, nullptr);
  bool is_loaded = key != nullptr && SSL_CTX_use_certificate(context, chain.front().get()) == 1 &&
                   SSL_CTX_use_PrivateKey(context, key) == 1 &&
                   SSL_CTX_check_private_key(context) == 1;
  EVP_PKEY_free(key);
  for (std::size_t i = 1; is_loaded && i < chain.size(); ++i) {
    is_loaded = SSL_CTX_add1_chain_cert(context, chain[i].get()) == 1;
  }
  if (!is_loaded) {
    return Error{ErrorCode::kInvalidArgument,
                 "cannot use the client certificate with its key: " + TakeOpenSslError()};
  }
  return {};
}

}  // namespace

std::string TakeOpenSslError() {
  const char* reason = ERR_reason_error_string(ERR_peek_error());
  ERR_clear_error();
  return reason != nullptr ? reason : "unknown error";
}

Result<TlsConfig> MakeTlsConfig(const TlsOptions& options) {
  if (!options.is_on) {
    return TlsConfig();
  }
  static constexpr std::array<unsigned char, 3> kProtocols = {2, 'h', '2'};
  ERR_clear_error();
  TlsConfig config(SSL_CTX_new(TLS_client_method()), SSL_CTX_free);
  SSL_CTX* context = config.get();
  if (context == nullptr || SSL_CTX_set_min_proto_version(context, TLS1_2_VERSION) != 1 ||
      SSL_CTX_set_alpn_protos(context, kProtocols.data(), kProtocols.size()) != 0) {
    return Error{ErrorCode::kIo, "cannot set up OpenSSL: " + TakeOpenSslError()};
  }
  SSL_CTX_set_options(context, SSL_OP_NO_RENEGOTIATION);
  // Every certificate in a CA file is trusted, even an intermediate one or the node's own.
  X509_STORE_set_flags(SSL_CTX_get_cert_store(context), X509_V_FLAG_PARTIAL_CHAIN);
  const std::string ciphers = VariableOr("GRPC_SSL_CIPHER_SUITES", "ECDHE+AESGCM:ECDHE+CHACHA20");
  if (SSL_CTX_set_cipher_list(context, ciphers.c_str()) != 1) {
    return Error{ErrorCode::kInvalidArgument,
                 "invalid GRPC_SSL_CIPHER_SUITES: " + TakeOpenSslError()};
  }
  FIRN_TRY(LoadAuthorities(context, options.authorities));
  if (!options.certificate.empty()) {
    FIRN_TRY(LoadIdentity(context, options));
  }
  return config;
}

}  // namespace firn::client::http2
