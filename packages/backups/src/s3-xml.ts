import { XmlNode, parseXML } from '@aws-sdk/xml-builder';

/** An XML element, as its children by name. */
export type XmlElement = Readonly<Record<string, unknown>>;

/** Returns the root element if it has the given name. A proxy can respond with anything. */
export function parseRoot(text: string, name: string): XmlElement | undefined {
  try {
    return readElements(parseXML(text) as XmlElement, name)[0];
  } catch {
    return undefined;
  }
}

export const readElements = (parent: XmlElement, name: string): XmlElement[] =>
  [parent[name]].flat().filter((each): each is XmlElement => typeof each === 'object');

/** Returns the text of a child, or an empty string if that child is missing. */
export function readText(parent: XmlElement, name: string): string {
  const text = parent[name];
  return typeof text === 'string' ? text : '';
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
