/*
 * s3_xml: finds elements in the XML replies of S3 and STS.
 *
 * Pure.  This is not a parser of XML.  The elements that shoal reads have no attributes, and do not
 * contain an element of the same name.
 */
#ifndef SHOAL_NET_S3_S3_XML_H
#define SHOAL_NET_S3_S3_XML_H

#include "base/span.h"

/* Sets *ret to the contents of the next element of this name, and advances *rest past it. */
bool s3_xml_next(struct span *rest, const char *name, struct span *ret);

/*
 * Copies the unescaped text of the first element of this name as a C string.  Returns false, with
 * an empty string, if there is no such element or its text does not fit.
 */
bool s3_xml_text(struct span xml, const char *name, char *to, size_t size);

#endif
