import { API, ApiError, ok, type Schemas } from '../../lib/api';
import { t } from '../../texts';

/** Not with `fetch`, which can't say how much it has sent. It has no time limit, since a line may be slow. */
export function upload(file: File, signal: AbortSignal, onprogress: (bytes: number) => void) {
  return new Promise<Schemas['UploadedPackage']>((resolve, reject) => {
    const request = new XMLHttpRequest();
    request.open('POST', `${API}/updates/packages`);
    request.setRequestHeader('Content-Type', 'application/octet-stream');
    request.responseType = 'json';
    request.upload.onprogress = ({ loaded }) => onprogress(loaded);
    request.onerror = request.onabort = () => reject(new ApiError(0, t.updates.interrupted));
    request.onload = () => {
      const [body, response] = [
        request.response as Schemas['UploadedPackage'],
        new Response(null, { status: request.status }),
      ];
      resolve(ok(Promise.resolve({ data: body, error: body, response })));
    };
    signal.throwIfAborted();
    signal.addEventListener('abort', () => request.abort());
    request.send(file);
  });
}
