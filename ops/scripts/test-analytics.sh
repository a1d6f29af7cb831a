#!/usr/bin/env bash
# Fetches what the long tests of motion and of the example module need, into the cache outside the checkout: a public clip
# of people walking, PyTorch from conda-forge, and a model from Hugging Face. `ops/test.sh --long` runs this.
set -euo pipefail
exec >&2
cd "$(dirname "$0")/../.."
. ops/env.sh

conda=$PWD/ops/scripts/conda.sh
folder=$HOLDFAST_TOOLS/analytics
mkdir -p "$folder"
cd "$folder"

if [ ! -e vtest.avi ]; then
    echo "taking vtest.avi from Debian's opencv-doc into $folder"
    apt-get download opencv-doc
    dpkg-deb --fsys-tarfile opencv-doc_*.deb | tar --extract --to-stdout --wildcards '*/vtest.avi' >vtest.new
    mv vtest.new vtest.avi
    rm opencv-doc_*.deb
fi
if [ ! -e model ]; then
    rm -rf python
    "$conda" --prefix "$folder/python" pytorch-cpu transformers timm pillow
    echo "downloading facebook/detr-resnet-50 into $folder"
    python/bin/hf download facebook/detr-resnet-50 config.json preprocessor_config.json model.safetensors --local-dir model.new
    mv model.new model
fi
