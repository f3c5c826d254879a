import { XmlNode, parseXML } from '@aws-sdk/xml-builder';

/** An XML element, as its children by name. */
export type XmlElement = Readonly<Record<string, unknown>>;

/** Returns the root element, or `undefined` if the text is not XML. A proxy can send anything. */
export function parseRoot(text: string): { name: string; element: XmlElement } | undefined {
  try {
    // Trimming also removes a byte order mark.
    const [root] = Object.entries(parseXML(text.trim()) as XmlElement);
    return root && { name: toLocalName(root[0]), element: toElement(root[1]) };
  } catch {
    return undefined;
  }
}

export const readElements = (parent: XmlElement, name: string): XmlElement[] =>
  [parent[name]]
    .flat()
    .filter((each) => typeof each === 'object')
    .map(toElement);

/** Returns the text of a child, or an empty string if that child is missing. */
export function readText(parent: XmlElement, name: string): string {
  const child = parent[name];
  // The parser returns an object for an element that has attributes.
  const text = typeof child === 'string' ? child : toElement(child)['#text'];
  return typeof text === 'string' ? text : '';
}

const toLocalName = (name: string): string => name.slice(name.indexOf(':') + 1);

/** Removes the namespace prefixes from the names of an element's children. */
function toElement(value: unknown): XmlElement {
  const children = typeof value === 'object' && value !== null ? Object.entries(value) : [];
  return Object.fromEntries(children.map(([name, child]) => [toLocalName(name), child]));
}

/** Returns the body of `CompleteMultipartUpload`. */
export function formatPartList(etags: readonly string[]): string {
  const parts = etags.map(
    (etag, index) =>
      new XmlNode('Part', [XmlNode.of('ETag', etag), XmlNode.of('PartNumber', String(index + 1))]),
  );
  return new XmlNode('CompleteMultipartUpload', parts)
    .addAttribute('xmlns', 'http://s3.amazonaws.com/doc/2006-03-01/')
    .toString();
}
