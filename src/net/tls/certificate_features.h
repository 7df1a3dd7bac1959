// SPDX-License-Identifier: Apache-2.0
//
// Finds the features of a certificate that OpenSSL accepts and Go refuses, so that no client gets
// in whom etcd keeps out. Thread-safe.
#pragma once

struct x509_st;  // OpenSSL's X509.

namespace firn::net {

// Returns X509_V_OK, or the verdict on the first such feature. The signature on a certificate that
// `is_trusted` does not matter.
int CheckCertificateFeatures(x509_st& certificate, bool is_trusted);

}  // namespace firn::net
