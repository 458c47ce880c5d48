// Loads likewise.mjs from this script's folder. The script tag works with and without type="module".
{
  // In a module, `this` is undefined. Reflect.get ignores an injected <img name="currentScript">.
  const script = this && Reflect.get(Document.prototype, 'currentScript', document);
  // An injected <base> changes the property src, but not the attribute.
  const source = script?.getAttribute('src');

  // A classic script from another origin cannot import a relative URL.
  import(source?.includes('//') ? new URL('likewise.mjs', new URL(source, location.href)) : './likewise.mjs');
}
