import { X509Certificate } from 'node:crypto';
import { rootCertificates } from 'node:tls';

/** A valid certificate in OpenSSL's PEM, without the last line break. */
export const someCertificate = new X509Certificate(rootCertificates[0] ?? '').toString().trim();
