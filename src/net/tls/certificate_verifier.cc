// SPDX-License-Identifier: Apache-2.0
#include "net/tls/certificate_verifier.h"

#include <openssl/bio.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509_vfy.h>

#include <algorithm>
#include <memory>

#include "base/list_items.h"
#include "net/tls/certificate_names.h"
#include "net/tls/openssl.h"

namespace firn::server {

namespace {

using Crl = std::unique_ptr<X509_CRL, openssl::FreeWith<X509_CRL_free>>;

// Reads any number of PEM lists, or one in DER. Returns none if any part of the file is unusable.
std::vector<Crl> ReadCrls(const std::string& path) {
  std::vector<Crl> lists;
  if (const openssl::Bio file{BIO_new_file(path.c_str(), "rb")}) {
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

}  // namespace

bool VerifyCertificate(X509_STORE_CTX& store, const TlsPolicy& policy) {
  if (!policy.trusts_any_issuer && X509_verify_cert(&store) != 1) {
    return false;
  }
  int verdict = policy.crl.empty() ? X509_V_OK : CheckRevocation(store, policy.crl);
  if (!IsAllowed(*X509_STORE_CTX_get0_cert(&store), policy)) {
    verdict = X509_V_ERR_CERT_REJECTED;
  }
  X509_STORE_CTX_set_error(&store, verdict);
  return verdict == X509_V_OK;
}

Result<void> CheckRevocationList(const TlsPolicy& policy) {
  if (!policy.crl.empty() && ReadCrls(policy.crl).empty()) {
    return Error{ErrorCode::kInvalidArgument,
                 policy.crl + " is not a readable certificate revocation list in PEM or DER"};
  }
  return {};
}

}  // namespace firn::server
